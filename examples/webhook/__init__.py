"""Example servers for the `webhook` router.

`edge` implements the protocol of docs/reference/routers/webhook.md. `apigee` and `caddy` extend it.
"""
