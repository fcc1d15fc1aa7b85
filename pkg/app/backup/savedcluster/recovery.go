package savedcluster

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

// An Ancestor is a cluster that another has taken the place of.
type Ancestor struct {
	ID   string    `json:"id"`
	Time time.Time `json:"time"` // when it was replaced
}

// A Recovery is the value of layout.Recovery. It says which saved cluster this one came from.
type Recovery struct {
	Cluster  string    `json:"cluster,omitempty"`  // its ID
	Snapshot string    `json:"snapshot,omitempty"` // the whole ID
	Time     time.Time `json:"time,omitzero"`
	// Replaces has that cluster, and all its ancestors.
	Replaces []Ancestor `json:"replaces,omitempty"`
	// IsRehearsal says that the saved cluster may still run, so that this one must have no effect outside.
	IsRehearsal bool `json:"rehearsal,omitempty"`
	// HasBase says that the settings, labels, secrets and entries are back.
	HasBase bool `json:"base,omitempty"`
	// Pending names the groups that are not back yet.
	Pending []string `json:"pending,omitempty"`
}

// Descent returns the ancestors of a cluster that replaces this one now.
func (c Cluster) Descent(now time.Time) []Ancestor {
	return append(slices.Clone(c.Replaces), Ancestor{ID: c.ID, Time: now.UTC().Truncate(time.Second)})
}

// maxChain is how many interrupted recoveries in a row Read follows.
const maxChain = 16

// Read returns the cluster in a snapshot, with what a recovery had not brought back then. dump returns the file ClusterPath
// of a snapshot. The groups that stay in the result's Pending are lost, and its Gaps say why.
func Read(snapshot string, dump func(snapshot string) ([]byte, error)) (Cluster, error) {
	c, err := readOne(snapshot, dump)
	if err != nil {
		return c, err
	}
	from, cause := c.PendingIn, errors.New("no snapshot has it")
	isThere := func(name string) bool { return c.Groups[name].Document != nil }
	c.Pending = slices.DeleteFunc(c.Pending, isThere)
	for chain := 0; chain < maxChain && len(c.Pending) > 0 && from != ""; chain++ {
		earlier, err := readOne(from, dump)
		if err != nil {
			cause = fmt.Errorf("cannot read the snapshot %.8s: %w", from, err)
			break
		}
		for _, name := range c.Pending {
			if g, exists := earlier.Groups[name]; exists {
				c.Groups[name] = g
			}
		}
		if c.Notifications == nil { // a recovery restores them last
			c.Notifications = earlier.Notifications
		}
		c.Pending, from = slices.DeleteFunc(c.Pending, isThere), earlier.PendingIn
	}
	for _, name := range c.Pending {
		c.Gaps = append(c.Gaps, fmt.Sprintf("it lacks %s, which an earlier recovery had not brought back: %v", name, cause))
	}
	return c, nil
}

func readOne(snapshot string, dump func(string) ([]byte, error)) (Cluster, error) {
	text, err := dump(snapshot)
	if err != nil {
		return Cluster{}, err
	}
	c, err := Decode(bytes.NewReader(text))
	if c.Groups == nil {
		c.Groups = map[string]Group{}
	}
	for name, g := range c.Groups {
		g.Snapshot = snapshot
		c.Groups[name] = g
	}
	return c, err
}

// Times returns when each of some ancestors was replaced.
func Times(ancestors []Ancestor) map[string]time.Time {
	times := map[string]time.Time{}
	for _, a := range ancestors {
		times[a.ID] = a.Time
	}
	return times
}

// ReplacedAt returns when the first successor in a listing of the repository has replaced a cluster, or the zero time.
func ReplacedAt(snapshots []transfer.Snapshot, cluster string) (first time.Time) {
	for _, s := range WithoutGivenUp(snapshots) {
		at, isNamed := Times(Ancestors(s))[cluster]
		if isNamed && (first.IsZero() || at.Before(first)) {
			first = at
		}
	}
	return first
}
