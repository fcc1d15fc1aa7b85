package plan

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
)

// CheckSetup refuses a spec that cannot work with the members.
func (c Cluster) CheckSetup() error {
	s := c.Spec
	if s.Version.Minor < OldestMinor {
		return fmt.Errorf("corebox supports Kubernetes 1.%d and later, not %s", OldestMinor, s.Version)
	}
	if _, found := c.first(func(m Member) bool { return m.Role == ControlPlane }); !found {
		return fmt.Errorf("no node has the label %s=%s", Label, ControlPlane)
	}
	for _, m := range c.staying().Members {
		switch {
		case m.Obstacle() != "":
			return fmt.Errorf("%s: %s", m.Name, m.Obstacle())
		case !m.Address.Is4():
			return fmt.Errorf("%s has the address %s, and Kubernetes is set up for IPv4 only", m.Name, m.Address)
		}
	}
	for _, m := range slices.Concat(c.staying().Members, c.Others) { // the members must still reach the others' replicas
		switch {
		case s.PodNetwork.Contains(m.Address):
			return fmt.Errorf("the pod network %s contains the address of %s; choose another with --pod-network", s.PodNetwork, m.Name)
		case s.ServiceNetwork.Contains(m.Address):
			return fmt.Errorf("the service network %s contains the address of %s; choose another with --service-network", s.ServiceNetwork, m.Name)
		}
	}
	for _, a := range s.Addons {
		if !slices.Contains(AllAddons(), a) {
			return fmt.Errorf("unknown add-on %.40q: there are %s, %s and %s", a, Flannel, LocalPath, MetricsServer)
		}
		if s.Adopted && a != LocalPath {
			return fmt.Errorf("an adopted cluster keeps its network and its kubelets' certificates, and so cannot have the add-on %s", a)
		}
	}
	if s.Adopted {
		return nil
	}
	return c.checkNetworks()
}

func (c Cluster) checkNetworks() error {
	const nodeBits = 24 // each node gets a subnet of this size
	pods, services := c.Spec.PodNetwork, c.Spec.ServiceNetwork
	containers := netip.MustParsePrefix("172.17.0.0/16")
	switch {
	case !pods.Addr().Is4() || pods.Bits() < 8 || pods.Bits() >= nodeBits:
		return fmt.Errorf("invalid pod network %s: use an IPv4 network from /8 to /23", pods)
	case !services.Addr().Is4() || services.Bits() < 12 || services.Bits() > 27:
		return fmt.Errorf("invalid service network %s: use an IPv4 network from /12 to /27", services)
	case pods.Overlaps(services):
		return fmt.Errorf("the pod network %s overlaps the service network %s", pods, services)
	case pods.Overlaps(containers), services.Overlaps(containers):
		return fmt.Errorf("%s is boxd's default network; choose a pod network and a service network outside it", containers)
	case len(c.Members) > 1<<(nodeBits-pods.Bits()):
		return fmt.Errorf("the pod network %s is too small for %d nodes, each of which needs a /24", pods, len(c.Members))
	}
	return nil
}

// CheckUpgrade refuses a version that the skew policy does not allow. While no node has begun, an
// upgrade can be taken back.
func (c Cluster) CheckUpgrade(to Version) error {
	if to.Minor < OldestMinor {
		return fmt.Errorf("corebox supports Kubernetes 1.%d and later, not %s", OldestMinor, to)
	}
	if err := c.CheckStrays(); err != nil {
		return err
	}
	for _, m := range c.staying().Members {
		switch {
		case m.Joined == "" && c.Spec.Adopted && m.Cluster == "":
			return fmt.Errorf("%s has not been adopted yet; run 'nodectl kubernetes enable' first", m.Name)
		case m.Joined == "":
		case m.Configured == Version{}:
			return fmt.Errorf("%s has not been adopted yet; run 'nodectl kubernetes enable' first", m.Name)
		case to.before(m.Configured):
			return fmt.Errorf("%s has %s, and Kubernetes cannot be downgraded", m.Name, m.Configured)
		case to.before(m.APIServer):
			return fmt.Errorf("the API server of %s has %s already, and Kubernetes cannot be downgraded", m.Name, m.APIServer)
		case to.Minor > m.Kubelet.Minor+1:
			return fmt.Errorf("%s has %s, and an upgrade cannot skip a minor version; go to 1.%d first", m.Name, m.Kubelet, m.Kubelet.Minor+1)
		case m.Joined == ControlPlane && !m.Active:
			return fmt.Errorf("the control-plane node %s is down; start it, or run 'nodectl kubernetes remove --force %[1]s'", m.Name)
		case m.Step == UpgradeCluster && to != c.Spec.Version:
			return fmt.Errorf("%s is upgrading the cluster to %s", m.Name, c.Spec.Version)
		}
	}
	return nil
}

// CheckStrays refuses a cluster with a node on which Kubernetes may still run, and no agent does.
func (c Cluster) CheckStrays() error {
	for _, name := range c.Strays {
		if !c.leaves(name) {
			return strayError(name)
		}
	}
	return nil
}

func strayError(name string) error {
	return fmt.Errorf("%s has lost its label %s, and may still run pods; label it again, and then run 'nodectl kubernetes remove %[1]s'", name, Label)
}

// CheckRemoval refuses to take a node out if the cluster cannot do without it, or if it cannot be drained.
func (c Cluster) CheckRemoval(name string, force bool) error {
	m, isMember := c.Member(name)
	if !isMember && c.leaves(name) { // the command was interrupted
		return nil
	}
	if slices.Contains(c.Strays, name) {
		return strayError(name)
	}
	if !isMember {
		return fmt.Errorf("no node %.70q has the label %s", name, Label)
	}
	_, another := c.staying().first(func(other Member) bool { return other.Name != name && other.serves() })
	if !another {
		return errors.New("no other node has a working control plane; 'nodectl kubernetes disable' removes Kubernetes altogether")
	}
	if !m.Active && !force {
		return fmt.Errorf("%s is down, and so cannot be drained and reset; use --force if it will not return", name)
	}
	return nil
}
