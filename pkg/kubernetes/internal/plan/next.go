package plan

import (
	"slices"
	"time"
)

// A Step is something that a node does, worded to follow "cannot". Each can be interrupted and repeated.
type Step string

// The steps.
const (
	Download Step = "download the programs"
	Pin      Step = "pin the images"
	Pull     Step = "pull the images"
	Create   Step = "create the control plane"
	Join     Step = "join"
	Adopt    Step = "adopt the node"
	Leave    Step = "leave"
	Reset    Step = "reset the node"

	UpgradeCluster      Step = "upgrade the cluster"
	UpgradeControlPlane Step = "upgrade the control plane"
	UpgradeKubelet      Step = "upgrade the kubelet"

	WriteNetwork Step = "configure the pod network"
	Renew        Step = "renew the certificates"
	Enroll       Step = "replace the kubelet's expired certificate"
	Restart      Step = "restart the control plane"
	Register     Step = "register the node again"
	LabelNode    Step = "label the control-plane node"

	IssueToken    Step = "issue a join token"
	RevokeToken   Step = "revoke the join token"
	CheckRegistry Step = "find the images in the new registry"
	ApplyAddons   Step = "install the add-ons"
	SpreadDNS     Step = "spread CoreDNS over two nodes"
	Approve       Step = "approve the kubelets' certificates"
	Forget        Step = "delete departed nodes"
)

// Exclusive reports whether a node with a role needs the control plane's lock for a step.
func (s Step) Exclusive(r Role) bool {
	return r == ControlPlane && slices.Contains([]Step{Pin, Create, Join, UpgradeCluster, UpgradeControlPlane, Renew, Restart}, s)
}

// Disrupts reports whether a step of an upgrade stops an API server or drains the node, and so needs the node's permit.
func (s Step) Disrupts() bool {
	return s == UpgradeCluster || s == UpgradeControlPlane || s == UpgradeKubelet
}

const (
	// RenewBefore is how long before their expiry the control plane's certificates are renewed. They last a year.
	RenewBefore = 120 * 24 * time.Hour
	// TokenLifetime is that of a join token. One that is still needed is replaced at half of it.
	TokenLifetime = time.Hour
	// RegisterAfter is how long a Node object stays deleted. Kubernetes deletes its pods within a
	// minute, and they must be gone first, because the new Node may get another subnet.
	RegisterAfter = 90 * time.Second
)

// Facts are what a node knows besides its Report.
type Facts struct {
	Name string
	Now  time.Time

	Downloaded   bool // the programs of Spec.Version
	Foreign      bool // it joined a cluster that has been disabled since
	HasToken     bool
	NetworkStale bool          // the CNI configuration does not fit the Node's subnet or Flannel's lease
	NodeMissing  time.Duration // for how long the API has had no Node object for it
	Unlabelled   bool          // its Node object lacks the label of a control-plane node

	// Only the leader knows these.
	TokenIssued time.Time // zero without a token
	Requests    []Request // that are pending
}

// A Decision is what a node should do. The steps are independent of each other, so one that fails does
// not hold up the rest: certificates are renewed although an upgrade is stuck.
type Decision struct {
	Steps   []Step
	Waiting string // for what, if the node is not where the spec wants it and has no step toward that
}

// Next decides for one node. Its member in c has its current report.
func Next(c Cluster, f Facts) Decision {
	self, isMember := c.Member(f.Name)
	if !isMember {
		return Decision{Waiting: "the label " + Label}
	}
	hasTraces := self.Joined != "" || self.Begun
	ends := c.Spec.Disabled || c.leaves(self.Name)
	switch {
	case f.Foreign, c.Spec.Disabled && hasTraces:
		return Decision{Steps: []Step{Reset}}
	case ends && !hasTraces:
		return Decision{}
	case ends:
		return Decision{Steps: []Step{Leave}}
	}
	d := Decision{Steps: upkeep(c, self, f)}
	step, waiting := advance(c.staying(), self, f)
	if step != "" {
		d.Steps = append(d.Steps, step)
	}
	d.Waiting = waiting
	return d
}

// advance returns the next step toward the spec, or else what the node waits for.
func advance(c Cluster, self Member, f Facts) (Step, string) {
	release := c.Spec.Release()
	switch {
	case self.Obstacle() != "":
		return "", "an operator"
	case self.needsRoute():
		return "", "a default route"
	case !f.Downloaded:
		return Download, ""
	case c.Progress.Pinned != release && self.Role == ControlPlane:
		return Pin, ""
	case c.Progress.Pinned != release:
		return "", "the control plane to pin the images"
	case self.Prepared != release:
		return Pull, ""
	case self.Joined == "":
		return enter(c, self, f)
	case self.Configured == Version{}:
		return Adopt, ""
	case self.Joined == ControlPlane && self.Configured != c.Spec.Version:
		return upgradeControlPlane(c, self)
	case c.kubeletOutdated(self):
		return upgradeKubelet(c, self)
	}
	return "", ""
}

// needsRoute keeps a node out on which kubeadm would fail, and from which no Service could be reached.
func (m Member) needsRoute() bool { return m.NoRoute && m.Joined == "" }

func enter(c Cluster, self Member, f Facts) (Step, string) {
	_, exists := c.first(func(m Member) bool { return m.Live && m.Joined == ControlPlane })
	if !exists && self.Role == ControlPlane {
		silent, found := c.first(func(m Member) bool { return m.Live && m.Role == ControlPlane && m.Obstacle() == "" && !m.Active })
		if found { // it may have a control plane
			return "", "the report of " + silent.Name
		}
		// Kubernetes' objects are in kvd, so this also revives a cluster that was restored.
		return Create, ""
	}
	if _, serves := c.Leader(); !serves {
		return "", "an API server"
	}
	older, found := c.first(func(m Member) bool { return m.Live && c.apiServerOutdated(m) })
	if found { // a kubelet must not be newer than any API server
		return "", "the control plane of " + older.Name
	}
	if !f.HasToken {
		return "", "a join token"
	}
	return Join, ""
}

func (c Cluster) apiServerOutdated(m Member) bool {
	return m.Joined == ControlPlane && m.Configured != c.Spec.Version
}

func (c Cluster) kubeletOutdated(m Member) bool {
	unfinished := m.Kubelet != c.Spec.Version || m.Upgrading
	return m.Joined != "" && unfinished
}

// upgradeControlPlane lets the nodes take turns by name, so that a failure stops at one.
func upgradeControlPlane(c Cluster, self Member) (Step, string) {
	if turn, _ := c.first(c.apiServerOutdated); turn.Name != self.Name {
		return "", "the control plane of " + turn.Name
	}
	// The last control-plane node upgrades kube-proxy and CoreDNS everywhere.
	slow, found := c.first(func(m Member) bool { return m.Active && m.Joined != "" && m.Prepared != c.Spec.Release() })
	if found {
		return "", slow.Name + " to pull the images"
	}
	sick, found := c.first(func(m Member) bool { return m.Joined == ControlPlane && m.Name != self.Name && !m.serves() })
	if found {
		return "", "the API server of " + sick.Name
	}
	if _, begun := c.first(func(m Member) bool { return m.Joined == ControlPlane && !c.apiServerOutdated(m) }); begun {
		return UpgradeControlPlane, ""
	}
	return UpgradeCluster, ""
}

// upgradeKubelet lets one node at a time be drained, those of the control plane first.
func upgradeKubelet(c Cluster, self Member) (Step, string) {
	if older, found := c.first(c.apiServerOutdated); found { // also one that is down: it will return
		return "", "the control plane of " + older.Name
	}
	if self.Upgrading {
		return UpgradeKubelet, ""
	}
	for _, goesFirst := range []func(Member) bool{
		func(m Member) bool { return m.Live && m.Upgrading },
		func(m Member) bool { return m.Active && m.Joined == ControlPlane && c.kubeletOutdated(m) },
		func(m Member) bool { return m.Active && c.kubeletOutdated(m) },
	} {
		turn, found := c.first(goesFirst)
		if found && turn.Name != self.Name {
			return "", "the kubelet of " + turn.Name
		}
		if found {
			break
		}
	}
	sick, found := c.first(func(m Member) bool { return m.Active && m.Joined == ControlPlane && m.Name != self.Name && !m.Serving })
	if found && self.Joined == ControlPlane { // its own stops with the kubelet
		return "", "the API server of " + sick.Name
	}
	return UpgradeKubelet, ""
}
