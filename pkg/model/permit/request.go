package permit

// A node asks for a permit in its status, and the coordinator responds in the node's Record. The coordinator also grants all
// turns, so no two disruptions begin without knowing of each other.

// A Purpose is what a node asks a permit for.
type Purpose string

// The purposes.
const (
	Update     Purpose = "update" // a reboot by the updater
	Reboot     Purpose = "reboot" // nodectl reboot
	Kubernetes Purpose = "kubernetes"
)

// KubernetesProject stands for Kubernetes in a Disruption and in a Pool. No group can have that name.
const KubernetesProject = "Kubernetes"

// A Request stays in the node's status from when it asks until it no longer needs the permit.
type Request struct {
	ID       string  `json:"id"` // a new one asks again
	Purpose  Purpose `json:"purpose"`
	IsRepair bool    `json:"repair,omitempty"`
}

// Disruption returns what the request of a node would do.
func (r Request) Disruption(node string) Disruption {
	if r.Purpose == Kubernetes {
		return Disruption{Node: node, Project: KubernetesProject, What: "the upgrade of Kubernetes on " + node, IsTrial: true, IsRepair: r.IsRepair}
	}
	return Disruption{Node: node, What: "the reboot of " + node, IsRepair: r.IsRepair}
}

// A Record is what the coordinator has stored about one node.
type Record struct {
	// Request is the last that it has responded to. One that was granted stays until the node works again.
	Request Request  `json:"request,omitzero"`
	BootID  string   `json:"bootID,omitempty"` // in which the node has asked
	Refusal *Refusal `json:"refusal,omitempty"`
	// Services are the names in DNS that the node shares with another. A name stays while its instance is down, so that is missed.
	Services []string `json:"services,omitempty"`
	// Down are those of Services that did not work when the node got its permit. Its drain hides that afterwards.
	Down []string `json:"down,omitempty"`
}

// IsGranted reports whether the node has a permit.
func (r Record) IsGranted() bool { return r.Request.ID != "" && r.Refusal == nil }
