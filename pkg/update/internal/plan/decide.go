package plan

import (
	"cmp"
	"fmt"
	"maps"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// Orders are what others have told a node, besides the repository.
type Orders struct {
	Pin        string
	InProgress string // the version of the update in progress, or ""
	Requested  bool   // an operator asked for that update

	Omaha   bool   // a server decides instead of the waves
	Granted string // the version that it offers, or ""
	Held    string // why it holds the node back, or ""

	// Failed has the reasons of ALL versions that the node has given up, older ones too.
	Failed map[string]string
}

// Named returns the policy for a version that an operator asked for.
func (p Policy) Named(version string, allowDowngrade bool) Policy {
	p.Version, p.AnyChannel, p.AllowDowngrade = version, true, allowDowngrade
	p.Rejected = maps.Clone(p.Rejected)
	delete(p.Rejected, version)
	return p
}

// Decide returns the offer of the first that has a say: an operator's request, the pin, the
// Omaha server or the waves if they have a release ready, and the publisher's rollback.
func Decide(m manifest.Manifest, p Policy, o Orders) Offer {
	switch {
	case o.Requested:
		return Select(m, p.Named(o.InProgress, true))
	case o.Pin == p.Running:
		return Offer{Hold: "pinned to " + o.Pin}
	case o.Pin != "":
		p.Version, p.AnyChannel = o.Pin, true
		return Select(m, p)
	}
	forward := o.forward(m, p)
	target, recalled := m.RollbackTarget(p.Running, p.Channel)
	if forward.Hold == "" || !recalled {
		return forward
	}
	version := target.Image.Version
	if _, failed := o.Failed[version]; failed {
		return Offer{Hold: fmt.Sprintf("%s was rolled back to %s, which was rejected on this node; 'updatectl apply --version %[2]s --allow-downgrade' retries it", p.Running, version)}
	}
	return Offer{Release: target, Recall: true, Hold: o.Held}
}

func (o Orders) forward(m manifest.Manifest, p Policy) Offer {
	if !o.Omaha {
		return Select(m, p)
	}
	if o.Granted == "" {
		return Offer{Hold: cmp.Or(o.Held, UpToDate)}
	}
	// An update in progress may be a required step from outside the channel.
	p.Version, p.AnyChannel = o.Granted, o.InProgress == o.Granted
	offer := Select(m, p)
	offer.Hold = cmp.Or(offer.Hold, o.Held)
	return offer
}

// Acceptable lists the versions that the node would take from its Omaha server.
func Acceptable(m manifest.Manifest, p Policy) []string {
	var versions []string
	for _, r := range m.Releases {
		p.Version = r.Image.Version
		if p.newer(r) && Select(m, p).Hold == "" {
			versions = append(versions, p.Version)
		}
	}
	return versions
}
