package layout

// KubernetesKeys is where kube-apiserver keeps its objects, given this as --etcd-prefix. Its
// default, /registry/, is not reserved because applications of earlier releases may use it.
const KubernetesKeys = Root + "kubernetes/"

// Kubernetes is the role of kube-apiserver. It alone, besides operators, may use KubernetesKeys.
// It may use no other key, so that a server with the wrong prefix fails instead of storing
// Secrets where applications read them.
const Kubernetes Role = "kubernetes"

// The keys of `nodectl kubernetes`. Everybody reads them.
const (
	KubernetesSetup = Root + "kubernetes-setup/" // only operators write it, except for:

	KubernetesReports = KubernetesSetup + "reports/" // + NODE, which writes it
	KubernetesAgents  = KubernetesSetup + "agents/"  // + NODE, which writes it under a lease
)
