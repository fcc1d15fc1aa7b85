package plan

import (
	"fmt"
	"slices"
	"strings"
)

// State says in a few words how a member is doing, and whether that is what the spec asks for.
func (c Cluster) State(m Member) (state string, done bool) {
	ends := c.Spec.Disabled || c.leaves(m.Name)
	current := m.Generation == c.Spec.Generation
	switch {
	case !m.Live:
		return "down", false
	case !ends && m.Obstacle() != "":
		return m.Obstacle(), false
	case !m.Active:
		return "corebox-kubernetes.service does not report", false
	case m.Failure != nil && m.NotReady != "":
		return c.explain(*m.Failure) + "; NotReady: " + m.NotReady, false
	case m.Failure != nil:
		return c.explain(*m.Failure), false
	case m.Step != "":
		return "working: " + string(m.Step), false
	case ends && m.Joined == "" && !m.Begun:
		return "reset", current
	case m.Waiting != "":
		return "waiting for " + m.Waiting, false
	case ends, !current, c.isBehind(m):
		return "pending", false
	case m.Joined == ControlPlane && !m.Serving:
		return "its API server is not ready", false
	case !m.Ready:
		// Without a network add-on, it is the operator who makes the nodes ready.
		ownNetwork := !c.Spec.Has(Flannel) && !c.Spec.Adopted
		return "NotReady: " + m.NotReady, ownNetwork
	case m.Pressure != "": // it must not hold up the operator's commands
		return "Ready, with " + m.Pressure, true
	}
	return "Ready", true
}

// explain names the way out if a wrong registry may be the cause. Only the nodes can tell whether one
// works, so it is stored before they try it.
func (c Cluster) explain(f Failure) string {
	const command = "nodectl kubernetes enable --registry="
	pulls := f.Step == Pin || f.Step == Pull
	switch {
	case f.Step == CheckRegistry && c.registryUnchecked():
		return fmt.Sprintf("%s; to go back to the former registry, run '%s%s'", f, command, *c.Progress.Registry)
	case pulls && c.Spec.Registry != "":
		return fmt.Sprintf("%s; if the registry is wrong, run '%sHOST[/PATH]', with an empty value for none", f, command)
	}
	return f.String()
}

// AsReported returns the cluster as if all reports were newer than the operator's last command. That
// command has to wait for new ones, but if it has changed nothing, the cluster is as ready as before.
func (c Cluster) AsReported() Cluster {
	c.Members = slices.Clone(c.Members)
	for i := range c.Members {
		c.Members[i].Generation = c.Spec.Generation
	}
	return c
}

// Unconfirmed returns the members that have not reported since the store's last election. That renews
// all leases, so after a power cut of the whole cluster they are Live and Active by their former boots.
func (c Cluster) Unconfirmed() (names []string) {
	for _, m := range c.Members {
		if m.Term != 0 && m.Term != c.Term {
			names = append(names, m.Name)
		}
	}
	return names
}

func (c Cluster) isBehind(m Member) bool {
	if m.Joined == ControlPlane && m.Renewals < c.Spec.Renewals {
		return true
	}
	return m.Joined == "" || m.Stale || m.Prepared != c.Spec.Release() || c.apiServerOutdated(m) || c.kubeletOutdated(m)
}

// Done reports whether the cluster is what the spec asks for, on all nodes that are up.
func (c Cluster) Done() bool { return c.NodesAreDone() && len(c.Unusable()) == 0 }

// NodesAreDone is Done, whether DNS and the add-ons work or not.
func (c Cluster) NodesAreDone() bool {
	_, busy := c.staying().first(func(m Member) bool {
		_, done := c.State(m)
		return m.Live && !done
	})
	_, serves := c.Leader()
	return !busy && serves && c.Progress.Applied == c.Spec.Release() && !c.registryUnchecked()
}

// Unusable returns what is wrong with DNS and the add-ons, as the leader sees them.
func (c Cluster) Unusable() []string {
	leader, _ := c.Leader()
	_, someAreReady := c.first(func(m Member) bool { return m.Active && m.Ready })
	switch {
	case leader.Workloads == nil:
		return nil
	case !someAreReady: // no pod can run, and the nodes say why
		return nil
	case leader.Workloads.Applied != c.Progress.Applied:
		return []string{"the add-ons have just been installed, and are not checked yet"}
	case len(leader.Workloads.Problems) > 0:
		return leader.Workloads.Problems
	}
	newcomer, found := c.staying().first(func(m Member) bool {
		return m.Active && m.Ready && !slices.Contains(leader.Workloads.Boots, m.BootID)
	})
	if found {
		return []string{newcomer.Name + " has just become Ready, and its add-ons are not checked yet"}
	}
	return nil
}

// Warnings returns what an operator should know before installing a network add-on.
func (c Cluster) Warnings() (warnings []string) {
	if c.Spec.Has(Flannel) || c.Spec.Adopted {
		return nil
	}
	for _, m := range c.Members {
		if m.OldBridge {
			warnings = append(warnings, m.Name+` has the bridge box0, whose address Calico takes for the node's; set "bridge": "docker0" in its /etc/docker/daemon.json`)
		}
	}
	return warnings
}

// patience is how often a step may fail before a command that waits gives up. The node keeps trying.
// It covers the minute for which a restored cluster takes a lost node for Ready, and refuses its name.
const patience = 5

// Stuck returns why the operator's last command will not succeed by waiting, or nil.
func (c Cluster) Stuck(m Member) error {
	ends := c.Spec.Disabled || c.leaves(m.Name)
	if !ends && m.Obstacle() != "" {
		return fmt.Errorf("%s: %s", m.Name, m.Obstacle())
	}
	if !m.Active || m.Generation != c.Spec.Generation { // its report is older than the command
		return nil
	}
	if !ends && m.needsRoute() {
		return fmt.Errorf("%s has no default route for IPv4, which Kubernetes needs even without the Internet; give it a gateway", m.Name)
	}
	if m.Failure != nil && m.Failure.Attempts >= patience {
		return fmt.Errorf("%s: %s", m.Name, c.explain(*m.Failure))
	}
	return nil
}

// Problem returns what makes a member unhealthy, or "". Work that is under way does not.
func (c Cluster) Problem(m Member) string {
	switch {
	case m.Obstacle() != "":
		return m.Obstacle()
	case m.Failure != nil:
		return m.Failure.String()
	case m.Joined == "":
		return ""
	case m.Joined == ControlPlane && !m.Serving:
		return "its API server is not ready"
	case !m.Ready:
		return "NotReady: " + m.NotReady
	case m.Pressure != "":
		return "it has " + m.Pressure
	}
	if leader, _ := c.Leader(); leader.Name == m.Name {
		return strings.Join(c.Unusable(), "; ")
	}
	return ""
}
