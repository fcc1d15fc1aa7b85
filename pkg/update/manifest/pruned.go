package manifest

import (
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Pruned is a release whose payloads have been deleted. The record keeps its version from
// being published again with other contents. A pruned release leaves the lists of releases,
// unless it is withdrawn: nodes that run it must still learn of that, and of its rollback.
type Pruned struct {
	Platform Platform  `json:"platform"`
	Version  string    `json:"version"`
	RootHash string    `json:"rootHash"`
	Offered  time.Time `json:"offered,omitzero"` // tells a node that still runs it how old it is
}

// FirstOffered returns when a release first came to a channel, or the zero value.
func (r Release) FirstOffered() (first time.Time) {
	for _, rollout := range r.Channels {
		if first.IsZero() || rollout.Start.Before(first) {
			first = rollout.Start
		}
	}
	return first
}

// FindPruned returns the record of a pruned release.
func (m Manifest) FindPruned(platform Platform, version string) (Pruned, bool) {
	return lists.Find(m.Pruned, func(p Pruned) bool { return p.Platform == platform && p.Version == version })
}
