package rollout

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/model/codec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Strategy says which nodes of a group change together, and how many may fail. See docs/adr/0208-batches.md.
type Strategy struct {
	Parallel    int            `json:"parallel"`             // how many nodes may change at once, unless there is a Batch
	Canary      project.Amount `json:"canary,omitzero"`      // the nodes that change first, none of which may fail
	Soak        time.Duration  `json:"soak,omitempty"`       // how long the canaries must stay healthy before others change
	Batch       project.Amount `json:"batch,omitzero"`       // the nodes that change at once, after the previous batch has ended
	ByLabel     string         `json:"byLabel,omitempty"`    // nodes with different values of this label never change at once
	MaxFailures project.Amount `json:"maxFailures,omitzero"` // the nodes that may fail without a halt
	Hold        []string       `json:"hold,omitempty"`       // the nodes that keep what they have, sorted
	Unknown     codec.Unknown  `json:",embed"`
}

// Equal reports whether all settings are the same.
func (s Strategy) Equal(other Strategy) bool {
	return s.hasBatchesOf(other) && s.Parallel == other.Parallel && s.MaxFailures == other.MaxFailures && slices.Equal(s.Hold, other.Hold)
}

func (s Strategy) hasBatchesOf(other Strategy) bool {
	return s.Canary == other.Canary && s.Soak == other.Soak && s.Batch == other.Batch && s.ByLabel == other.ByLabel
}

// With returns the strategy after some options. Parallel and Batch replace each other, and the soak time ends with the canaries.
func (s Strategy) With(o project.Options) Strategy {
	if o.Parallel != nil {
		s.Parallel, s.Batch = *o.Parallel, project.Amount{}
	}
	if o.Batch != nil && o.Batch.Number > 0 {
		s.Parallel = 1
	}
	if o.Canary != nil && o.Canary.Number == 0 {
		s.Soak = 0
	}
	take(&s.Canary, o.Canary)
	take(&s.Soak, o.Soak)
	take(&s.Batch, o.Batch)
	take(&s.ByLabel, o.ByLabel)
	take(&s.MaxFailures, o.MaxFailures)
	take(&s.Hold, o.Hold)
	return s
}

func take[T any](setting, option *T) {
	if option != nil {
		*setting = *option
	}
}

// String describes the strategy to an operator.
func (s Strategy) String() string {
	var phrases []string
	if s.Canary.Number > 0 {
		phrases = append(phrases, fmt.Sprint("canary ", s.Canary))
	}
	if s.Soak > 0 {
		phrases = append(phrases, fmt.Sprint("soak ", s.Soak))
	}
	if s.Batch.Number > 0 {
		phrases = append(phrases, fmt.Sprint("batches of ", s.Batch))
	} else {
		phrases = append(phrases, fmt.Sprint(s.Parallel, " at a time"))
	}
	if s.ByLabel != "" {
		phrases = append(phrases, "by "+s.ByLabel)
	}
	if s.MaxFailures.Number > 0 {
		phrases = append(phrases, fmt.Sprint(s.MaxFailures, " may fail"))
	}
	if len(s.Hold) > 0 {
		phrases = append(phrases, "holds back "+Some(s.Hold))
	}
	return strings.Join(phrases, "; ")
}

// holdsBack goes by the latest revision, also after its revert: the stable revision has an operator's older wish.
func (r Rollout) holdsBack(node string) bool {
	return slices.Contains(r.Target.Strategy.Hold, node)
}

// HasOptionsOf reports whether two revisions roll out in the same way. The selector is no such option.
func (r Revision) HasOptionsOf(other Revision) bool {
	return r.Strategy.Equal(other.Strategy) && r.Timeout == other.Timeout && r.Settle == other.Settle
}

// WithOptionsOf returns a revision that rolls out like another.
func (r Revision) WithOptionsOf(other Revision) Revision {
	r.Strategy, r.Timeout, r.Settle = other.Strategy, other.Timeout, other.Settle
	return r
}

// withOptions copies the options that an operator has changed in the stored form of the target. The batch goes on,
// and so does its soak, unless the options ask for other canaries or for no batches.
func (r Rollout) withOptions(stored Revision) (next Rollout, changed bool) {
	if r.Target.HasOptionsOf(stored) {
		return r, false
	}
	hasOtherCanaries := r.Target.Strategy.Canary != stored.Strategy.Canary
	r.Target = r.Target.WithOptionsOf(stored)
	if r.Stable.Is(stored) {
		r.Stable = r.Stable.WithOptionsOf(stored)
	}
	if r.Batch.IsCanary && hasOtherCanaries || !r.hasBatches() {
		r.Batch = Batch{}
	}
	return r, true
}

// A Pause is an operator's order to give no further node a new config. It lasts until an operator ends it.
type Pause struct {
	Digest string `json:"digest"` // of the revision that was rolling out then
	// Except is the number of a later revision that may pass, such as a rollback or a restore.
	Except int `json:"except,omitempty"`
}

// AppliesTo reports whether a rollout is one that the pause stops. Nothing stops a revert, or another return to the stable revision.
func (p Pause) AppliesTo(r Rollout) bool {
	if r.Phase != Rolling || r.Target.Number == p.Except {
		return false
	}
	returns := r.Target.Digest == r.Stable.Digest && slices.Equal(r.Target.Selector, r.Stable.Selector)
	return r.Target.Digest == p.Digest || !returns
}

func (s State) isOnPause(group string) bool {
	pause, exists := s.Pauses[group]
	return exists && pause.AppliesTo(s.Rollouts[group])
}
