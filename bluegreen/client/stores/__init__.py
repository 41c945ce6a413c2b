"""Where rollouts are stored: a state directory on this machine, a Kubernetes cluster, or a backend that is given."""
