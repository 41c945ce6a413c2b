"""Field readers and the schemas of Kubernetes types."""
