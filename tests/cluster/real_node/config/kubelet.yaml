apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix://$folder/containerd.sock
# The kubelet can be reached only inside the node's network namespace.
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupDriver: cgroupfs
protectKernelDefaults: true # exit rather than write a kernel setting
oomScoreAdj: 0 # a lower score needs CAP_SYS_RESOURCE
failSwapOn: false
resolvConf: "" # pods must not get the machine's name servers
volumePluginDir: /var/lib/kubelet/volumeplugins # the default is in the machine's /usr
imageGCHighThresholdPercent: 100 # a deleted image could not be pulled again
evictionHard: {memory.available: 100Mi} # replaces the defaults, which also evict pods when a disk is nearly full
