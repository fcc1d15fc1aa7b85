package upgrades

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/model/codec"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// This file decides what `os` of corebox.yaml makes of the orders.

// A Declaration is `os` of corebox.yaml. The zero value admits every release, and sets no option.
type Declaration struct {
	Version string            `json:"version,omitempty"` // the first components of the versions that nodes may start
	Options map[string]string `json:"options,omitempty"` // as in a Request
	// Origin names the directory that has the file. IsFollowed says that the cluster has read it from its repository.
	Origin     string        `json:"origin,omitempty"`
	IsFollowed bool          `json:"followed,omitempty"`
	Unknown    codec.Unknown `json:",embed"`
}

// String lists all that is declared. It is empty if nothing is.
func (d Declaration) String() string {
	words := typed(d.Options)
	if d.Version != "" {
		words = slices.Insert(words, 0, "version "+d.Version)
	}
	return strings.Join(words, " ")
}

// Check returns the first fault that any cluster would find, and the key that has it.
func (d Declaration) Check() (key string, err error) {
	if err := manifest.ValidVersion(d.Version); d.Version != "" && err != nil {
		return "version", err
	}
	var options project.Options
	for _, name := range slices.Sorted(maps.Keys(d.Options)) { // canary comes before soak, which needs it
		if !slices.Contains(StrategyOptions(), name) {
			return name, fmt.Errorf("unknown key; use version, %s", strings.Join(StrategyOptions(), ", "))
		}
		err := options.Set(name, d.Options[name])
		if err == nil {
			err = checkStrategy(rollout.Strategy{}.With(options))
		}
		if err != nil {
			return name, err
		}
	}
	return "", nil
}

// Admits reports whether nodes may start a version. 0.11 admits 0.11.2, and not 0.110.
func (d Declaration) Admits(version string) bool {
	return d.Version == "" || strings.HasPrefix(version+".", d.Version+".")
}

// precedes reports whether a version is newer than all that are admitted.
func (d Declaration) precedes(version string) bool {
	return version != "" && !d.Admits(version) && esp.CompareVersions(version, d.Version) > 0
}

// Over returns a strategy with the declared options. Each new release begins with that, whatever an operator has set for the one before.
func (d Declaration) Over(s rollout.Strategy) rollout.Strategy {
	var options project.Options
	for name, value := range d.Options {
		_ = options.Set(name, value) // it was checked before it was stored
	}
	return s.With(options)
}

// replacing returns the options, and the default of each one that only an earlier declaration has.
func (d Declaration) replacing(earlier Declaration) map[string]string {
	defaults := map[string]string{"canary": "0", "soak": "0s", "batch": "0", "max-failures": "0"} // the others are empty
	options := map[string]string{}
	for name := range earlier.Options {
		options[name] = defaults[name]
	}
	maps.Copy(options, d.Options)
	return options
}

// WaitError says why no node gets a version.
func (d Declaration) WaitError(version string) error {
	return fmt.Errorf("%s waits until a commit names it, because corebox.yaml has the version %s", version, d.Version)
}

// Ahead returns the versions that a changed declaration would take nodes back from, because they run or are starting them.
func (s State) Ahead(d Declaration, nodes []registry.Entry) (versions []string) {
	if d.Version == s.Orders.Declared.Version {
		return nil
	}
	for _, n := range nodes {
		r, _ := s.RecordOf(n.Name)
		versions = append(versions, r.Version, r.Goal)
		if n.Status != nil {
			versions = append(versions, n.Status.Version)
		}
	}
	versions = slices.DeleteFunc(versions, func(version string) bool { return !d.precedes(version) })
	slices.SortFunc(versions, esp.CompareVersions)
	return slices.Compact(versions)
}

// Declaring returns the orders under another declaration. givenUp has the versions that nodes may be taken back from.
// The strategy outlasts a declaration that is removed, so the release that has waited gets its canaries.
func (s State) Declaring(d Declaration, givenUp []string, author string, now time.Time) Orders {
	earlier, next := s.Orders.Declared, s.Orders
	next.Serial++
	next.Declared, next.Upgrades = d, map[string]Order{}
	maps.Copy(next.Upgrades, s.Orders.Upgrades)
	if d.String() != "" {
		next.Strategy = Declaration{Options: d.replacing(earlier)}.Over(next.Strategy)
	}
	if waiting := next.Waiting; len(waiting.Images) > 0 && d.Admits(waiting.Version()) {
		waiting.Attempt, waiting.Time = next.Serial, now
		next.Upgrades[Release], next.Waiting = waiting, Order{}
	}
	for name, order := range next.Upgrades {
		order.Strategy = next.Strategy
		isOperatorsRollback := order.GoesBack && !order.IsDeclared
		switch {
		case d.Version == earlier.Version, d.Version == "", isOperatorsRollback:
		case slices.Contains(givenUp, order.Version()):
			order = order.goingBack(Terms{}, next.Serial, author, now)
			order.IsDeclared = true
		case !d.Admits(order.Version()):
		case order.GoesBack: // by an earlier commit, so the nodes have rejected the version
			order.Attempt, order.GoesBack, order.IsDeclared, order.Author, order.Time = next.Serial, false, false, author, now
			order.Terms = Terms{Retry: true, Timeout: order.Timeout}
		default: // a commit names a version for all nodes
			order.Nodes, order.Selector, order.Force = nil, nil, false
		}
		next.Upgrades[name] = order
	}
	return s.Timed(next, now)
}

// receive puts a release that is handed over among the orders, or lets it wait. The release that the nodes may start stays stored then.
func (s State) receive(next *Orders, r Request, c Caller, options project.Options, now time.Time) error {
	order, err := s.handOver(r, c, next.Strategy, now)
	if err != nil {
		return err
	}
	if len(order.Bundles()) == 0 && next.Waiting.IsOf(r.Images) { // as at each run of the timer
		order.Images, order.Signer = next.Waiting.Images, next.Waiting.Signer
		order.Attempt, order.Time = next.Waiting.Attempt, next.Waiting.Time
	}
	last, version := s.Orders.Upgrades[Release], order.Version()
	isSame, isAdmitted := last.IsOf(r.Images), next.Declared.Admits(version)
	switch {
	case !isAdmitted && r.Terms.Force:
		return fmt.Errorf("cannot force a reboot: %w", next.Declared.WaitError(version))
	case !isAdmitted && (!isSame || last.GoesBack):
		next.Waiting = order
		return nil
	case !isSame:
		next.Strategy = next.Declared.Over(next.Strategy).With(options)
		order.Strategy = next.Strategy
	}
	if esp.CompareVersions(version, next.Waiting.Version()) >= 0 {
		next.Waiting = Order{}
	}
	next.Upgrades[Release] = order
	return nil
}

// OrderOf returns the order for some images that were handed over, whether or not it waits.
func (o Orders) OrderOf(images []Image) Order {
	if o.Waiting.IsOf(images) {
		return o.Waiting
	}
	return o.Upgrades[Release]
}

// WaitingVersion returns the newest version that waits for a commit, or "". It may be one that nodes have from their channel.
func (s State) WaitingVersion() string {
	newest := s.Orders.Waiting.Version()
	for name, order := range s.Orders.Upgrades {
		if order.GoesBack || !s.Orders.Declared.precedes(order.Version()) {
			continue
		}
		status := s.Status(name)
		isWanted := s.CourseOf(name).Phase == "" || len(status.With(Current, Exempt)) < len(status.Nodes)
		if isWanted && esp.CompareVersions(order.Version(), newest) > 0 {
			newest = order.Version()
		}
	}
	return newest
}

// Timed returns the orders that replace those of the state, with the WaitingSince that they call for.
func (s State) Timed(next Orders, now time.Time) Orders {
	s.Orders = next
	next.WaitingSince = cmp.Or(next.WaitingSince, now.UTC())
	if s.WaitingVersion() == "" {
		next.WaitingSince = time.Time{}
	}
	return next
}
