package network

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"github.com/corebox-os/corebox/pkg/box/confine"
	"github.com/corebox-os/corebox/pkg/model/egress"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A guest is a container in the host's network namespace or in another container's. Only its cgroup tells its packets apart.
type guest struct {
	limit     limit
	cgroup    confine.Cgroup
	namespace *os.File // nil for the host's
}

func (g guest) client() confine.Client {
	c := confine.Client{Cgroup: g.cgroup, Policy: g.limit.policy, Application: g.limit.application}
	if c.Application == project.ProxyGroup { // it reaches all sites, and faces the internet
		c.Application, c.IsKeptFromStore = "", true
	}
	return c
}

// LimitGuest filters the connections of a container that has no network namespace of its own, until End.
// It takes the path of the namespace, and a cgroup that exists.
func (n *Networks) LimitGuest(id string, labels map[string]string, cgroup, namespace string) error {
	g := guest{limit: limitOf(id, labels)}
	if g.client() == (confine.Client{}) {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	isOnHost := isSameNamespace(namespace, "/proc/thread-self/ns/net")
	if !isOnHost {
		if isCovered, err := n.isCovered(g.limit, namespace); isCovered || err != nil {
			return err
		}
	}
	var err error
	g.cgroup, err = confine.Identify(cgroup)
	if g.cgroup == (confine.Cgroup{}) && g.limit.policy == "" {
		return nil // it has run without cgroup v2 so far, and goes on
	}
	if g.cgroup == (confine.Cgroup{}) {
		return cmp.Or(err, errors.New("cannot filter the connections of a container without its cgroup"))
	}
	if isOnHost {
		n.limits.guests[id] = g
		return n.writeLimits(nil)
	}
	if g.namespace, err = os.Open(namespace); err != nil {
		return fmt.Errorf("cannot open the container's network namespace: %w", err)
	}
	n.limits.guests[id] = g
	return confine.Policy{Metadata: n.limits.metadata}.WriteInside(g.namespace, g.cgroup)
}

// isCovered reports whether the rules of a namespace's owner are enough for a guest. The caller holds mu.
func (n *Networks) isCovered(l limit, namespace string) (bool, error) {
	for _, m := range n.members {
		if !isSameNamespace(namespace, m.namespace) {
			continue
		}
		if l.isConfined() && l.policy != m.limit.policy {
			return false, wrong("a confined container can share only the network of a confined container of its application, and %s is none", m.name)
		}
		return m.limit.strictness() >= l.strictness(), nil
	}
	return l.policy != egress.NoMetadata, nil // the owner has no network, or is restored later
}

func isSameNamespace(a, b string) bool {
	first, firstErr := os.Stat(a)
	second, secondErr := os.Stat(b)
	return firstErr == nil && secondErr == nil && os.SameFile(first, second)
}

// endGuest removes a guest's rules from a namespace that outlasts it. The caller holds mu.
func (n *Networks) endGuest(id string) {
	g := n.limits.guests[id]
	delete(n.limits.guests, id)
	if g.namespace == nil {
		return
	}
	err := confine.Policy{}.WriteInside(g.namespace, g.cgroup)
	if err := errors.Join(err, g.namespace.Close()); err != nil {
		n.log.WithError(err).WithField("container", id).Warn("cannot remove the container's nftables rules")
	}
}
