"""A one-node Kubernetes cluster with a real kubelet, containerd and runc. It needs root and cgroup v1, but no registry.

`__main__` has the commands. `node` starts and removes the cluster: it uses `folders` and `cgroups`, and runs
`sandbox.sh` in new namespaces, which runs `daemons` with the files in `config/`. `tools` installs the programs.
`images` and `controller_image` build the images, and `app/` is the application that the tests release.

The node must stay contained:

- It uses only daemons that it starts itself, with their own sockets and folders.
- It changes no kernel setting of the machine.
- All its cgroups are under one parent below the caller's own, and are removed afterwards. After a SIGKILL, the
  next node removes them.
- Its network has no default route. Load runs inside that network, for a limited time.

There is no second node, cluster DNS, NetworkPolicy, metrics server or ingress controller. Pods find a Service through
the variable `NAME_SERVICE_HOST`.
"""
