"""I/O helpers for adapters: HTTP, proxies and processes. They do not depend on rollouts."""
