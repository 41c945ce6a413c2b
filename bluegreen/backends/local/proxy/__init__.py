"""The Caddy reverse proxy that routes traffic to local replicas."""
