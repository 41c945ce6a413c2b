"""Functions that parse and validate single manifest fields, and the schemas of Kubernetes types such as pods."""
