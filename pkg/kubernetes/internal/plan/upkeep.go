package plan

import (
	"crypto/x509"
	"encoding/pem"
	"net/netip"
	"slices"
)

// upkeep returns the steps that keep a node and the cluster running, whatever their version.
func upkeep(c Cluster, self Member, f Facts) (steps []Step) {
	if self.Configured == (Version{}) {
		return nil
	}
	add := func(s Step, due bool) {
		if due {
			steps = append(steps, s)
		}
	}
	add(WriteNetwork, f.NetworkStale)
	add(Register, f.NodeMissing >= RegisterAfter)
	if self.Joined != ControlPlane {
		add(Enroll, self.Lapsed && f.HasToken)
		return steps
	}
	add(LabelNode, f.Unlabelled && self.Serving)
	expiresSoon := self.Expires.Sub(f.Now) < RenewBefore
	add(Renew, expiresSoon || self.Renewals < c.Spec.Renewals)
	add(Enroll, self.Lapsed && !expiresSoon)
	add(Restart, self.Stale && c.canSpare(self))
	if leader, _ := c.Leader(); leader.Name != self.Name {
		return steps
	}

	// A node that has not reported yet may be one that still runs the scripts of kubernetes.bu.
	_, needed := c.staying().first(Member.needsToken)
	hasToken := !f.TokenIssued.IsZero()
	tokenIsFresh := hasToken && f.Now.Sub(f.TokenIssued).Abs() < TokenLifetime/2
	add(IssueToken, needed && !tokenIsFresh)
	add(RevokeToken, hasToken && !needed)
	add(Approve, len(c.Approvable(f.Requests)) > 0)
	add(Forget, len(c.Gone()) > 0)
	add(CheckRegistry, c.registryUnchecked() && c.Progress.Pinned == c.Spec.Release())

	_, unprepared := c.staying().first(func(m Member) bool { return m.Active && m.Joined != "" && m.Prepared != c.Spec.Release() })
	_, outdated := c.staying().first(c.apiServerOutdated)
	add(ApplyAddons, c.AddonsDue() && !unprepared && !outdated)

	_, anotherIsReady := c.staying().first(func(m Member) bool { return m.Name != self.Name && m.Active && m.Ready })
	add(SpreadDNS, !c.Progress.Spread && !c.Spec.Adopted && self.Ready && anotherIsReady)
	return steps
}

// AddonsDue reports whether the leader has yet to install the add-ons. A deleted one returns only when
// asked for, because the operator may have replaced it.
func (c Cluster) AddonsDue() bool {
	restoreAsked := c.Progress.Restores < c.Spec.Restores
	return c.Progress.Applied != c.Spec.Release() || restoreAsked
}

// registryUnchecked reports whether the registry has changed. Nodes that have the images would not
// notice a mistake in it before the next join or upgrade.
func (c Cluster) registryUnchecked() bool {
	changed := c.Progress.Registry != nil && *c.Progress.Registry != c.Spec.Registry
	return changed && !c.Spec.Bundled()
}

func (m Member) needsToken() bool {
	lapsedWorker := m.Lapsed && m.Joined == Worker
	return m.Live && m.Obstacle() == "" && (m.Joined == "" || lapsedWorker)
}

// canSpare reports whether a node's API server may be stopped now.
func (c Cluster) canSpare(self Member) bool {
	_, otherServes := c.first(func(m Member) bool { return m.Name != self.Name && m.serves() })
	_, otherRuns := c.first(func(m Member) bool { return m.Name != self.Name && m.Live && m.Joined == ControlPlane })
	return !self.Serving || otherServes || !otherRuns
}

// Gone returns the nodes whose Node objects are to be deleted. One that has only lost its label is not
// among them, because its pods may still run.
func (c Cluster) Gone() []string {
	gone := slices.Clone(c.Departed)
	for _, name := range c.Spec.Leaving {
		if _, isMember := c.Member(name); !isMember && !slices.Contains(gone, name) {
			gone = append(gone, name)
		}
	}
	return gone
}

// A Request is a CertificateSigningRequest for a kubelet's serving certificate.
type Request struct {
	Name string
	User string // who made it
	PEM  []byte
}

// Approvable returns the names of the requests in which a member asks for its own name and address, and nothing else.
func (c Cluster) Approvable(requests []Request) (names []string) {
	for _, r := range requests {
		m, found := c.first(func(m Member) bool { return m.Granted && r.User == "system:node:"+m.Name })
		if found && r.isOnlyFor(m) {
			names = append(names, r.Name)
		}
	}
	return names
}

func (r Request) isOnlyFor(m Member) bool {
	block, _ := pem.Decode(r.PEM)
	if block == nil {
		return false
	}
	csr, err := x509.ParseCertificateRequest(block.Bytes)
	if err != nil {
		return false
	}
	for _, ip := range csr.IPAddresses {
		if address, _ := netip.AddrFromSlice(ip); address.Unmap() != m.Address {
			return false
		}
	}
	// A node called kubernetes would get a name of the API server.
	isOtherName := func(name string) bool { return name != m.Name || name == "kubernetes" }
	hasOthers := slices.ContainsFunc(csr.DNSNames, isOtherName) || len(csr.EmailAddresses)+len(csr.URIs) > 0
	return csr.Subject.CommonName == r.User && !hasOthers
}
