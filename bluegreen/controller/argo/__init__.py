"""Coexistence with Argo Rollouts: detection, takeover and handover."""
