apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
clusterDNS: [10.96.0.10]
clusterDomain: cluster.local
resolvConf: ""
volumePluginDir: /var/lib/volume-plugins
# By default, a changed ConfigMap or Secret takes a minute to reach a Pod.
syncFrequency: 3s
# The node cannot manage cgroups or swap.
featureGates: {KubeletInUserNamespace: true}
cgroupsPerQOS: false
enforceNodeAllocatable: []
failCgroupV1: false
failSwapOn: false
# There is no registry to pull a deleted image from.
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 100Mi}
# Only the test's network reaches the kubelet.
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
