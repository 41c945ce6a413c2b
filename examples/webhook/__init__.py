"""Example servers for the `webhook` router: `edge` from docs/gateways.md, and adapters for Apigee and Caddy."""
