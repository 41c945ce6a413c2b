"""The informer cache: local copies of Kubernetes objects, kept current by watches."""
