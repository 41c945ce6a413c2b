"""The Kubernetes API client: credentials, transport, rate limits and errors."""
