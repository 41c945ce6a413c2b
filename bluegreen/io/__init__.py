"""General-purpose I/O helpers for HTTP requests, HTTP proxies and processes. They contain no rollout logic."""
