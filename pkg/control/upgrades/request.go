package upgrades

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// This file decides what a command makes of the orders.

// The limits of a request.
const (
	MaxTimeout = 7 * 24 * time.Hour
	maxBundles = 64
	maxRoot    = 16 << 10
)

// DefaultTimeout is for a node whose order has come from its channel.
const DefaultTimeout = time.Hour

// A Verb is what a Request asks for.
type Verb string

// The verbs.
const (
	HandOver Verb = "upgrade"
	Adjust   Verb = "strategy" // only changes the options
	Pause    Verb = "pause"
	Resume   Verb = "resume"
	RollBack Verb = "rollback"
)

// StrategyOptions returns the names that Request.Options may have.
func StrategyOptions() []string {
	return []string{"canary", "soak", "batch", "by-label", "max-failures", "hold"}
}

// A Request is a command of `nodectl upgrade`.
type Request struct {
	Verb    Verb              `json:"verb"`
	Options map[string]string `json:"options,omitempty"` // as they were typed
	Terms   Terms             `json:"terms"`
	// Images have no bundles if the cluster is to use those that it has.
	Images []Image `json:"images,omitempty"`
}

// A Caller is who makes a Request. One who is no operator can only hand over a release, which gets the operators' strategy.
type Caller struct {
	Name, ID   string
	IsOperator bool
}

// ErrNeedsOperator is for an upgrader who asks for more.
var ErrNeedsOperator = errors.New("permission denied: this needs the role operator")

// GivenUp is the error for a release that has halted or was rolled back, and is handed over again without a retry.
type GivenUp struct{ Reason, WaysOn string }

func (e GivenUp) Error() string { return e.Reason + ", so nothing was changed; " + e.WaysOn }

// After returns the orders after a request.
func (s State) After(r Request, c Caller, nodes []registry.Entry, now time.Time) (Orders, error) {
	if !c.IsOperator && r.Verb != HandOver {
		return Orders{}, ErrNeedsOperator
	}
	if !c.IsOperator && len(r.Options) > 0 {
		return Orders{}, fmt.Errorf("cannot choose the strategy: %w", ErrNeedsOperator)
	}
	if !c.IsOperator && r.Terms.Force {
		return Orders{}, fmt.Errorf("cannot force a reboot: %w", ErrNeedsOperator)
	}
	if r.Terms.Force && !r.Terms.IsForOneNode() {
		return Orders{}, errors.New("--force takes one --node, because it may cost the quorum or cut a migration short")
	}
	if r.Terms.Force && r.Verb == HandOver && s.Orders.IsPaused {
		return Orders{}, errors.New("upgrades are paused, so nothing was changed; run 'nodectl upgrade --resume' first")
	}
	options, err := r.StrategyFor(nodes)
	if err != nil {
		return Orders{}, err
	}
	next := s.Orders
	next.Serial++
	next.Strategy = next.Strategy.With(options)
	next.Upgrades = map[string]Order{}
	for name, order := range s.Orders.Upgrades {
		order.Strategy, order.Force = next.Strategy, order.Force && r.Verb == Adjust // whoever resumes has not agreed to it
		next.Upgrades[name] = order
	}
	switch r.Verb {
	case HandOver:
		err = s.receive(&next, r, c, options, now)
	case Adjust:
	case Pause:
		next.IsPaused = true
	case Resume:
		err = s.resume(&next)
	case RollBack:
		err = s.rollBack(&next, r, c, now)
	default:
		err = fmt.Errorf("cannot %.40q an upgrade", r.Verb)
	}
	return s.Timed(next, now), cmp.Or(err, checkStrategy(next.Strategy))
}

// StrategyFor reads the options, and refuses nodes and labels that the cluster lacks.
func (r Request) StrategyFor(nodes []registry.Entry) (o project.Options, err error) {
	for _, name := range slices.Sorted(maps.Keys(r.Options)) {
		if !slices.Contains(StrategyOptions(), name) {
			return o, fmt.Errorf("an upgrade has no option %.40q", name)
		}
		if err := o.Set(name, r.Options[name]); err != nil {
			return o, fmt.Errorf("--%s: %w", name, err)
		}
	}
	named := r.Terms.Nodes
	if o.Hold != nil {
		named = slices.Concat(named, *o.Hold)
	}
	for _, name := range named {
		if !slices.ContainsFunc(nodes, func(n registry.Entry) bool { return n.Name == name }) {
			return o, registry.UnknownError(name)
		}
	}
	hasLabel := func(n registry.Entry) bool { return n.Labels[*o.ByLabel] != "" }
	if o.ByLabel != nil && *o.ByLabel != "" && !slices.ContainsFunc(nodes, hasLabel) {
		return o, fmt.Errorf("cannot upgrade by the label %q, which no node has; 'nodectl nodes' shows the labels", *o.ByLabel)
	}
	return o, nil
}

func checkStrategy(s rollout.Strategy) error {
	s.Parallel = 1
	return rollout.CheckLimits(Release, rollout.Revision{Strategy: s, Timeout: rollout.MaxTimeout})
}

func (s State) handOver(r Request, c Caller, strategy rollout.Strategy, now time.Time) (Order, error) {
	if err := r.check(); err != nil {
		return Order{}, err
	}
	last, course := s.Orders.Upgrades[Release], s.CourseOf(Release)
	r.Terms.Now = r.Terms.Now || r.Terms.Force
	next := Order{Attempt: s.Orders.Serial + 1, Images: r.Images, Strategy: strategy, Terms: r.Terms, Author: c.Name, Signer: c.ID, Time: now}
	isSame, hasBundles := last.IsOf(r.Images), len(next.Bundles()) > 0
	wasGivenUp := last.GoesBack || course.Phase == rollout.Paused
	isAskedFor := s.Orders.Declared.Admits(next.Version()) && !s.Orders.Declared.Admits(last.Version())
	isOlder := len(last.Images) > 0 && !isAskedFor && esp.CompareVersions(next.Version(), last.Version()) < 0
	switch {
	case isSame && last.GoesBack && !r.Terms.Retry:
		return Order{}, GivenUp{last.Version() + " was rolled back", "build a newer version, or pass --retry"}
	case isSame && wasGivenUp && !r.Terms.Retry:
		return Order{}, GivenUp{last.Version() + " has failed on " + course.FailedOn, WaysOn(true)}
	case isOlder && !wasGivenUp:
		return Order{}, fmt.Errorf("the cluster has %s, which is newer than %s, so nothing was changed; 'make upgrade' builds a newer version, and 'nodectl upgrade --rollback' goes back", last.Version(), next.Version())
	case isOlder && !c.IsOperator:
		return Order{}, fmt.Errorf("cannot replace %s with the older %s: %w", last.Version(), next.Version(), ErrNeedsOperator)
	case isSame && last.GoesBack && !c.IsOperator:
		return Order{}, fmt.Errorf("cannot undo the rollback of %s: %w", last.Version(), ErrNeedsOperator)
	case isSame && !r.Terms.Retry:
		next.Attempt, next.Canaries = last.Attempt, last.Canaries
		if slices.Equal(last.Nodes, next.Nodes) && slices.Equal(last.Selector, next.Selector) && !next.Force { // as at each run of the timer
			next.Time, next.Author, next.Commit = last.Time, last.Author, cmp.Or(next.Commit, last.Commit)
		}
	case isSame:
		next.Canaries = course.Unproved()
	}
	if isSame && !hasBundles {
		next.Images, next.Signer = last.Images, last.Signer
	}
	return next, nil
}

// check refuses what no workstation sends. The nodes verify the bundles.
func (r Request) check() error {
	bundles := Order{Images: r.Images}.Bundles()
	switch t := r.Terms; {
	case t.Timeout < time.Second || t.Timeout > MaxTimeout:
		return fmt.Errorf("--timeout takes 1s to %v", MaxTimeout)
	case t.Commit != "" && !rollout.IsHex(t.Commit, 40) && !rollout.IsHex(t.Commit, 64):
		return errors.New("--commit takes the whole hash of a commit")
	case len(r.Images) == 0 || len(r.Images) > maxBundles || len(bundles) > maxBundles:
		return fmt.Errorf("a release has 1 to %d images, and as many bundles at most", maxBundles)
	}
	for _, image := range r.Images {
		_, badPlatform := manifest.ParsePlatform(string(image.Platform))
		if err := cmp.Or(manifest.ValidVersion(image.Version), badPlatform); err != nil {
			return err
		}
		if len(image.Root) > maxRoot || !rollout.IsHex(image.RootHash, 64) || len(image.Unknown) > 0 {
			return fmt.Errorf("the image for %s is malformed, or is described by a later release", image.Platform)
		}
	}
	for _, b := range bundles {
		if !rollout.IsHex(b.Digest, 64) || b.Size <= 0 {
			return errors.New("a bundle needs its SHA-256 digest and its size")
		}
	}
	return nil
}

// resume ends a pause or, without one, goes on after the failures that have halted upgrades.
func (s State) resume(next *Orders) error {
	if next.IsPaused {
		next.IsPaused = false
		return nil
	}
	halted := s.halted()
	if len(halted) == 0 {
		return errors.New("cannot resume: no upgrade is paused or halted")
	}
	for _, name := range halted {
		order := next.Upgrades[name]
		order.Attempt, order.Retry, order.Canaries = next.Serial, false, nil
		next.Upgrades[name] = order
	}
	return nil
}

func (s State) halted() (names []string) {
	for _, status := range s.Statuses() {
		if status.Phase == Halted {
			names = append(names, status.Name)
		}
	}
	return names
}

// Latest returns the name of the order that a rollback is about: the newest that is halted, or else the newest.
func (s State) Latest() (name string, found bool) {
	names := s.halted()
	if len(names) == 0 {
		names = lists.Map(s.Statuses(), func(status Status) string { return status.Name })
	}
	if len(names) == 0 {
		return "", false
	}
	return slices.MaxFunc(names, func(a, b string) int {
		return esp.CompareVersions(s.Orders.Upgrades[a].Version(), s.Orders.Upgrades[b].Version())
	}), true
}

// rollBack takes all nodes back that run the release, unless the request chooses some.
func (s State) rollBack(next *Orders, r Request, c Caller, now time.Time) error {
	name, found := s.Latest()
	if !found {
		return errors.New("cannot roll back: the cluster has had no upgrade")
	}
	next.Upgrades[name] = next.Upgrades[name].goingBack(r.Terms, next.Serial, c.Name, now)
	return nil
}

func (o Order) goingBack(t Terms, attempt int, author string, now time.Time) Order {
	o.Attempt, o.GoesBack, o.Author, o.Time = attempt, true, author, now
	o.Canaries, o.IsDeclared = nil, false
	o.Terms = Terms{Nodes: t.Nodes, Selector: t.Selector, Now: true, Force: t.Force, Timeout: cmp.Or(t.Timeout, DefaultTimeout)}
	return o
}
