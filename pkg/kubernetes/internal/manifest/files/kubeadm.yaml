apiVersion: kubeadm.k8s.io/v1beta4
kind: {{if .Token}}Join{{else}}Init{{end}}Configuration
nodeRegistration:
  name: {{printf "%q" .Member.Name}}
  criSocket: {{.Socket}}
  taints: [] # control-plane nodes run workloads too
  kubeletExtraArgs:
    - {name: node-ip, value: "{{.Member.Address}}"}
    # kubeadm leaves this out while the hostname is the same, and DHCP may change that.
    - {name: hostname-override, value: {{printf "%q" .Member.Name}}}
patches: {directory: "{{.Patches}}"}
timeouts:
  discovery: 1m
  # This also limits the API server's first start. Each attempt starts over, so a slow node would never get past it.
  kubernetesAPICall: 5m
{{- if .Token}}
discovery:
  bootstrapToken: {apiServerEndpoint: "{{.Endpoint}}", token: {{printf "%q" .Token.Token}}, caCertHashes: [{{printf "%q" .Token.CAHash}}]}
{{- if eq .Member.Role "control-plane"}}
controlPlane:
  localAPIEndpoint: {advertiseAddress: "{{.Member.Address}}"}
{{- end}}
{{- else}}
localAPIEndpoint: {advertiseAddress: "{{.Member.Address}}"}
bootstrapTokens: [{ttl: 1m}] # kubeadm insists on one, and nobody uses it
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: {{.Spec.Version}}
controlPlaneEndpoint: {{.Endpoint}}
etcd:
  external:
    endpoints: ["https://127.0.0.1:2379"]
    caFile: {{.StoreCA}}
    certFile: {{.StoreKey}}
    keyFile: {{.StoreKey}}
{{- if not .Spec.Adopted}}
networking: {podSubnet: "{{.Spec.PodNetwork}}", serviceSubnet: "{{.Spec.ServiceNetwork}}"}
{{- end}}
apiServer:
  extraArgs:
    # The certificate above may use only these keys. kvd compacts the store itself.
    - {name: etcd-prefix, value: {{.Prefix}}}
    - {name: etcd-compaction-interval, value: 0s}
    # Otherwise it waits for its watches until it is killed, and this node's kubelet has no API meanwhile.
    - {name: shutdown-watch-termination-grace-period, value: 2s}
{{- if not .Spec.Adopted}}
    - {name: encryption-provider-config, value: /etc/kubernetes/pki/encryption.yaml}
{{- end}}
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: cgroupfs
failSwapOn: false # pods still get no swap
resolvConf: /etc/kubernetes/resolv.conf # only noded, and not the site's servers beside it
serverTLSBootstrap: {{not .Spec.Adopted}}
systemReserved: {memory: 512Mi, pid: "1000"} # so that pods cannot lock the operator out
shutdownGracePeriod: 90s
# CoreDNS takes 25 s to stop. If the kubelet cannot report that, the pod stays in its Service for five minutes.
shutdownGracePeriodCriticalPods: 45s
---
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: nftables
clusterCIDR: {{if .Spec.Adopted}}10.244.0.0/16{{else}}{{.Spec.PodNetwork}}{{end}}
conntrack: {maxPerCore: 0} # keep the kernel's limit
{{- end}}
