"""What the adapters of systems with a management API share.

`options` reads what a manifest says under a router's key, `http` asks an API that speaks JSON, `throttle` leaves one
alone once its quota is used up, `pools` gives each revision one of a fixed number of places, and `addresses` takes
those of replicas apart.
"""
