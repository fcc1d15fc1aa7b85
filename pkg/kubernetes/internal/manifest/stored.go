package manifest

// replaced are the parts of kubernetes.bu, the config of corebox 0.3.0, whose work the agent does.
// Its pod network stays.
func replaced() []string {
	return []string{"/opt/cni/plugins.tgz", "/etc/kubernetes/kubeadm.yaml", "/etc/kubernetes/drain.yaml", "/opt/bin/kubernetes-join", "kubernetes-join.service"}
}
