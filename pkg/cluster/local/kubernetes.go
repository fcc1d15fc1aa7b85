package local

// The credentials of kube-apiserver, on replicas only. They have a directory of their own because
// kubeadm mounts all of it into the server's pod.
const (
	KubernetesDir    = Dir + "/kubernetes"
	KubernetesFile   = KubernetesDir + "/client.pem"
	KubernetesCAFile = KubernetesDir + "/ca.crt"
)
