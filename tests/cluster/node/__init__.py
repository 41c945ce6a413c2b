"""A stand-in for scheduler and kubelet, in a cluster without containers.

It binds every pod to itself, gives it an address, and reports its status as a kubelet would. What a pod does, its
annotations say, all of them under `test.bluegreen.dev/`; they may change while it runs:

    run: "true"          the container's command really runs, on the pod's address; probes really probe
    ready-after: 2s      only a status: ready two seconds after each start (at once without it)
    crash-after: 12s     only a status: exits with code 1 so long after each start, or after this annotation is set
    fate: crash-loop     only a status: crashes before it is ever ready; or image-pull, never-ready, unschedulable
    back-off: 1s         the delay before the second restart, for any pod (10s without it)
    result: failure      how the pod of a Job ends (success without it)
    after: 1s            and when (at once without it)

A container that exits is restarted at once the first time. Then it waits in CrashLoopBackOff for 10, 20, 40 s and so
on, up to 5 minutes. Between crashes it is ready like any other, so pods that start together fail and return together.

A command that really runs is PID 1 of its own PID namespace, and nothing that it starts outlives it. Without a handler
it ignores SIGTERM, and is killed with exit code 137 after the grace period (at least 2 s). To keep a test quick, give
the command a handler or the pod a short `terminationGracePeriodSeconds`. Probes and hooks run outside that namespace.
"""
