"""I/O helpers for adapters: HTTP, proxies and processes. They know nothing about rollouts."""
