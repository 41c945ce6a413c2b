"""The JSON Schema of the manifests. `bluegreen schema` prints it, and the CRDs take their fields' descriptions from it.

    document                     the whole schema, which selects a kind's schema by `apiVersion` and `kind`
    rollout, policy, analysis    the fields of each kind, with their descriptions
    routers, providers           the options of the built-in adapters
    kubernetes                   pod templates, Jobs and Services
    shapes                       functions that build the parts of a schema

The schema describes field names and types. The manifest reader also checks values and references between objects. When
you add a field to the reader, describe it here: `tests/manifests/test_json_schema.py` fails until you do.
"""
