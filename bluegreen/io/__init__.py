"""General-purpose I/O helpers for HTTP requests, HTTP proxies, processes and files. They contain no rollout logic."""
