package plan

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// A Policy says which releases a node accepts.
type Policy struct {
	Running  string
	Channel  string
	Rejected map[string]string // reasons by version
	Now      time.Time
	// Position gives the node's place in the waves of a version. nil ignores waves.
	Position func(version string) float64

	Version        string // only this one; "" for the newest
	AnyChannel     bool   // an operator named Version, so it need not be in Channel
	AllowDowngrade bool
}

// An Offer is the release that a node should install next.
type Offer struct {
	Release manifest.Release // zero if there is none
	Hold    string           // why not, or not yet; "" means go ahead
	At      time.Time        // when the hold ends, if that is known
	Unknown bool             // the repository has no such channel or version
	Recall  bool             // it is the publisher's rollback from the running version
}

// Version is that of the release, or "".
func (o Offer) Version() string { return o.Release.Image.Version }

// UpToDate is the Hold of a node that has nothing newer to install.
const UpToDate = "up to date"

// Select picks the next release from a verified manifest.
func Select(m manifest.Manifest, p Policy) Offer {
	releases := slices.SortedFunc(slices.Values(m.Releases), func(a, b manifest.Release) int {
		return esp.CompareVersions(b.Image.Version, a.Image.Version)
	})
	offer := p.newest(releases)
	if p.Version != "" {
		offer = p.exact(releases)
	}
	if offer.Hold != "" {
		return offer
	}
	for _, r := range slices.Backward(releases) {
		onTheWay := p.newer(r) && esp.CompareVersions(r.Image.Version, offer.Version()) < 0
		if r.Required && r.Withdrawn == "" && onTheWay {
			// The destination's wave has arrived, and the only way there is through r.
			p.Position = nil
			step := p.consider(r)
			if step.Hold != "" {
				step.Hold = fmt.Sprintf("%s requires %s first, but %s", offer.Version(), r.Image.Version, step.Hold)
			}
			return step
		}
	}
	return offer
}

func (p Policy) newer(r manifest.Release) bool {
	return esp.CompareVersions(r.Image.Version, p.Running) > 0
}

func (p Policy) inChannel(r manifest.Release) bool {
	_, promoted := r.Channels[p.Channel]
	return promoted
}

func (p Policy) newest(releases []manifest.Release) Offer {
	if !slices.ContainsFunc(releases, p.inChannel) {
		return Offer{Hold: "the repository has no release in channel " + p.Channel, Unknown: true}
	}
	var held []Offer
	for _, r := range releases {
		if !p.inChannel(r) || r.Withdrawn != "" || !p.newer(r) {
			continue
		}
		offer := p.consider(r)
		if offer.Hold == "" {
			return offer
		}
		held = append(held, offer)
		if _, rejected := p.Rejected[r.Image.Version]; rejected {
			break // a node that went back stays where it is until something newer appears
		}
	}
	if len(held) == 0 {
		return Offer{Hold: UpToDate}
	}
	first := held[0]
	for _, offer := range held {
		sooner := first.At.IsZero() || offer.At.Before(first.At)
		if !offer.At.IsZero() && sooner {
			first = offer
		}
	}
	return first
}

func (p Policy) exact(releases []manifest.Release) Offer {
	if p.Version == p.Running {
		return Offer{Hold: UpToDate}
	}
	i := slices.IndexFunc(releases, func(r manifest.Release) bool { return r.Image.Version == p.Version })
	if i < 0 {
		return Offer{Hold: fmt.Sprintf("the repository has no signed release %q", p.Version), Unknown: true}
	}
	r := releases[i]
	switch {
	case r.Withdrawn != "":
		return Offer{Hold: fmt.Sprintf("%s was withdrawn: %s", p.Version, r.Withdrawn)}
	case !p.inChannel(r) && !p.AnyChannel:
		return Offer{Hold: fmt.Sprintf("%s is not in channel %s", p.Version, p.Channel)}
	case !p.newer(r) && !p.AllowDowngrade:
		return Offer{Hold: fmt.Sprintf("%s is older than %s; a downgrade needs 'updatectl apply --allow-downgrade'", p.Version, p.Running)}
	}
	p.Position = nil
	return p.consider(r)
}

// consider applies what may hold back a release that is otherwise acceptable.
func (p Policy) consider(r manifest.Release) Offer {
	version, rollout := r.Image.Version, r.Channels[p.Channel]
	if _, rejected := p.Rejected[version]; rejected {
		return Offer{Hold: fmt.Sprintf("%s was rejected on this node; 'updatectl apply --version %[1]s' retries it", version)}
	}
	offer := Offer{Release: r}
	if !p.inChannel(r) {
		for _, elsewhere := range r.Channels {
			rollout.Paused = rollout.Paused || elsewhere.Paused
		}
	}
	if rollout.Paused {
		offer.Hold = fmt.Sprintf("the rollout of %s is paused", version)
	} else if p.Position != nil {
		if at, reached := rollout.At(p.Position(version)); !reached {
			offer.Hold = fmt.Sprintf("the rollout of %s does not include this node yet", version)
		} else if at.After(p.Now) {
			offer.Hold, offer.At = fmt.Sprintf("this node's wave of %s has not started", version), at
		}
	}
	return offer
}

// Position spreads nodes evenly over [0,1), differently for each version so that no node is
// always the first.
func Position(machineID, version string) float64 {
	sum := sha256.Sum256([]byte(machineID + "\x00" + version))
	return float64(binary.BigEndian.Uint64(sum[:])>>11) / (1 << 53)
}

// Cheapest returns the smallest payload that applies to the running root and whose path is
// not in skip.
func Cheapest(r manifest.Release, rootHash string, skip []string) (manifest.Payload, bool) {
	usable := slices.DeleteFunc(slices.Clone(r.Payloads), func(p manifest.Payload) bool {
		forAnotherRoot := p.From != "" && p.From != rootHash
		return forAnotherRoot || slices.Contains(skip, p.Path)
	})
	if len(usable) == 0 {
		return manifest.Payload{}, false
	}
	return slices.MinFunc(usable, func(a, b manifest.Payload) int { return cmp.Compare(a.Info.Size, b.Info.Size) }), true
}
