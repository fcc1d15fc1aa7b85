package driver

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// This file turns all that the driver knows into the next state and the next requests. It does no I/O, and has no clock.

// repeatDelay is the least time between two requests of the same kind to a node.
const repeatDelay = 5 * time.Second

// soakLooks is how often the state machine gets the chance to store how far a soak is.
const soakLooks = 30

// A verb is what the driver asks of a node. All but look and send are verbs of the updater.
type verb string

const (
	look     verb = "look"
	send     verb = "send"
	check    verb = "check"
	cancel   verb = "cancel"
	rollBack verb = "rollback"
)

// A request ends with a look, whatever its verb.
type request struct {
	verb   verb
	bundle upgrades.Bundle
	order  nodeapi.UpgradeOrder
}

// A Sighting is the result of a request.
type Sighting struct {
	Facts Facts
	Err   error // instead of Facts

	At     time.Time // when the request began
	Serial int       // of the orders at that time
	Mark   string    // see markOf

	After    verb
	Refusal  error // of that verb
	IsUnsent bool  // the node cannot have got it
}

// HasResponded reports whether the node is up.
func (s Sighting) HasResponded() bool { return s.Err == nil || nodeapi.HasResponded(s.Err) }

// A planner has what the driver remembers besides the store. A driver that takes over starts without it, and only waits longer.
type planner struct {
	Options
	sightings    map[string]Sighting
	pending      map[string]verb
	lastRequests map[string]madeRequest
	since        map[string]time.Time // see pass.age
	lackedBundle time.Time
}

type madeRequest struct {
	verb   verb
	digest string
	at     time.Time
}

func newPlanner(o Options) *planner {
	return &planner{Options: o, sightings: map[string]Sighting{}, pending: map[string]verb{}, lastRequests: map[string]madeRequest{}}
}

// started records that a request is on its way, and returns the beginning of its sighting.
func (p *planner) started(node registry.Entry, r request, serial int, now time.Time) Sighting {
	p.pending[node.Name] = r.verb
	if r.verb != look {
		p.lastRequests[node.Name] = madeRequest{r.verb, r.bundle.Digest, now}
	}
	return Sighting{At: now, Serial: serial, Mark: markOf(node.Status), After: r.verb}
}

func (p *planner) ended(node string, s Sighting, now time.Time) {
	delete(p.pending, node)
	p.sightings[node] = s
	if errors.Is(s.Refusal, errcode.NoBundle) {
		p.lackedBundle = now
	}
}

// A plan is carried out in this order: the state is stored, and THEN the requests are made.
type plan struct {
	state    upgrades.State
	requests map[string]request // by node
	wake     time.Duration      // when to plan again although nothing has changed; 0 for never
}

// A pass makes one plan.
type pass struct {
	*planner
	view  View
	state upgrades.State // as it is stored
	now   time.Time
	asked map[string]time.Time // the keys of age in this pass
	next  plan

	shared map[string][]string // see View.sharedServices
}

// age returns for how long each pass has asked for the same key.
func (p *pass) age(subject ...any) time.Duration {
	key := fmt.Sprintln(subject...)
	p.asked[key] = cmp.Or(p.since[key], p.now)
	return p.now.Sub(p.asked[key])
}

func (p *pass) wakeIn(d time.Duration) {
	d = max(d, 10*time.Millisecond)
	p.next.wake = min(cmp.Or(p.next.wake, d), d)
}

func (p *planner) plan(state upgrades.State, view View, now time.Time) plan {
	s := &pass{planner: p, view: view, state: state, now: now, asked: map[string]time.Time{}, shared: view.sharedServices()}
	s.next = plan{state: state, requests: map[string]request{}}
	s.next.state.Courses, s.next.state.Records = map[string]upgrades.Course{}, map[string]upgrades.Record{}
	var members []*member
	for _, e := range view.Nodes {
		m := s.member(e)
		if m.record.Upgrade != "" {
			m.update()
			m.forgetRecovered()
		}
		members = append(members, m)
	}
	for _, name := range slices.Sorted(maps.Keys(state.Orders.Upgrades)) {
		s.next.state.Courses[name] = s.advance(name, members)
	}
	for _, m := range members {
		s.ask(m, members)
		if m.record.Upgrade != "" {
			s.next.state.Records[m.Name] = m.record
		}
	}
	s.next.state.Orders = s.withChannels()
	p.since = s.asked
	return s.next
}

func (p *pass) member(e registry.Entry) *member {
	m := &member{pass: p, Entry: e}
	m.seen, m.isSeen = p.sightings[e.Name]
	stored := p.state.Records[e.Name]
	if stored.Machine != e.MachineID {
		stored = upgrades.Record{}
	}
	name := m.orderName(stored)
	m.order, m.record = p.state.Orders.Upgrades[name], stored
	if name != stored.Upgrade || m.order.Attempt != stored.Attempt {
		m.record = upgrades.Record{Upgrade: name, Attempt: m.order.Attempt, Machine: e.MachineID, Version: stored.Version}
		if stored.Standing == upgrades.Upgrading {
			m.record.Step = stored.Step // see reassess
		}
		if stored.Standing == upgrades.Upgrading || e.Status == nil {
			m.record.Services = stored.Services
		}
		if name == stored.Upgrade && slices.Contains(m.order.Canaries, e.Name) {
			m.retryCanary(stored)
		}
	}
	hasResponded := m.isSeen && m.seen.HasResponded()
	m.record.IsLost = (stored.IsLost || stored.Standing == upgrades.Failed) && !hasResponded
	m.record.Services = slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.record.Services, p.shared[e.Name]))))
	return m
}

// retryCanary keeps what a canary is judged by: the problems that it had before the release, and its standing unless it has rebooted.
// So a canary that is still down fails again, and no other node takes its place.
func (m *member) retryCanary(stored upgrades.Record) {
	m.record.Problems = stored.Problems
	isDown := m.Status == nil && (stored.Standing == upgrades.Current || stored.Standing == upgrades.Failed)
	if isDown || stored.Standing == upgrades.Current && stored.BootID == m.bootID() {
		m.record = stored
		m.record.Attempt, m.record.BootID = m.order.Attempt, m.bootID()
	}
}

// advance lets the state machine of package rollout decide for the members of one order.
func (p *pass) advance(name string, all []*member) upgrades.Course {
	order, course := p.state.Orders.Upgrades[name], p.state.CourseOf(name)
	members := slices.DeleteFunc(slices.Clone(all), func(m *member) bool { return m.record.Upgrade != name })
	age := p.age("course", name, course.Attempt, course.Course)
	ailments := ailmentsOf(members)
	if slices.ContainsFunc(members, func(m *member) bool { return !m.isKnown }) {
		showWaits(members, order, nil)
		return course
	}
	isOfAnother := func(m *member) bool { return m.record.Upgrade != name && m.record.Standing == upgrades.Upgrading }
	release := rollout.Release{
		Course: course.Course, Age: age, Strategy: order.Strategy, GoesBack: order.GoesBack, Ailments: ailments,
		Checks:   course.Batch.Checks(layout.UpgradeCourses+name, p.view.soakChecksOf),
		IsPaused: p.state.Orders.IsPaused || slices.ContainsFunc(all, isOfAnother),
	}
	slices.SortStableFunc(members, func(a, b *member) int { return cmp.Compare(a.rank(), b.rank()) })
	for _, m := range members {
		if m.record.Standing != upgrades.Exempt {
			release.Hosts = append(release.Hosts, m.host())
		}
	}
	release.Pools = quorumPool(p.view, all)
	if len(order.Nodes) != 1 { // who names one node wants it, whatever service it takes down
		release.Pools = append(release.Pools, servicePools(p.view, all)...)
	}
	next := release.Advance()
	for _, m := range members {
		if slices.Contains(next.Granted, m.Name) {
			m.begin()
		}
	}
	showWaits(members, order, next.Needed)
	if len(ailments) > 0 || next.Batch.Closes {
		p.wakeIn(time.Second)
	} else if next.Batch.Soaks && !release.IsPaused {
		p.wakeIn(min(order.Strategy.Soak-next.Batch.Soaked-age, max(order.Strategy.Soak/soakLooks, time.Second), time.Minute))
	}
	course.Course, course.Serial = next.Course, p.state.Orders.Serial
	hasTurn := func(m *member) bool { return m.record.Standing == upgrades.Upgrading && m.record.Goal != "" }
	if slices.ContainsFunc(members, hasTurn) && course.Finished.Before(order.Time) { // a command has chosen further nodes since
		course.HasBegun, course.Finished = true, time.Time{}
	}
	isOver := next.Phase == rollout.Done || next.Phase == rollout.Reverted
	if isOver && course.HasBegun && course.Finished.IsZero() {
		course.Finished = p.now.UTC()
	}
	return course
}

// rank puts first a node that has begun, which may hold the lock, and one that has failed before, which is the best test.
// A node with a problem is the last choice for a canary, because that problem is excused.
// The replicas go back last, because their earlier release may be unable to drive.
func (m *member) rank() int {
	f := m.seen.Facts
	switch {
	case m.order.GoesBack && m.Replica:
		return 2
	case f.Status.Update != nil && !f.Publisher, f.HasRejected(m.order.Version()):
		return 0
	case !m.order.GoesBack && m.order.Strategy.Canary.Number > 0 && len(problemsOf(m.Status)) > 0:
		return 2
	}
	return 1
}

func (m *member) host() rollout.Host {
	isOnline := m.record.Standing != upgrades.Down
	if m.record.Standing == upgrades.Current {
		isOnline = m.Status != nil
	}
	return rollout.Host{Name: m.Name, Labels: m.Labels, Online: isOnline, Condition: m.condition, Reason: m.record.Text}
}

// showWaits puts into the records what only the strategy and the pools show.
func showWaits(members []*member, order upgrades.Order, needed map[string]string) {
	for _, m := range members {
		r := &m.record
		switch a := (Assessment{Standing: r.Standing}).Holding(order, m.Name); {
		case a.Standing != r.Standing:
			r.Standing, r.Text, r.HasDetail = a.Standing, a.Text, false
		case needed[m.Name] != "":
			r.Standing, r.Text = upgrades.Deferred, "waits, because its reboot would take down "+needed[m.Name]
		}
	}
}

// ask chooses the request for a node.
func (p *pass) ask(m *member, all []*member) {
	after, isDue := m.nextLook()
	if m.record.Upgrade == "" {
		after, isDue = 0, m.mayFollowChannel()
	}
	if m.record.Standing == upgrades.Upgrading {
		p.wakeIn(time.Second) // for its time limits
	}
	last := p.lastRequests[m.Name]
	isRepeated := last.verb == m.request.verb && last.digest == m.request.bundle.Digest && p.now.Sub(last.at) < repeatDelay
	// The driver's own node reboots only when the others of its batch have the release.
	mustGoLast := m.Name == p.Self && slices.ContainsFunc(all, func(other *member) bool { return other != m && other.isAboutToReceive() })
	left := after - p.now.Sub(m.seen.At)
	switch {
	case p.pending[m.Name] != "":
	case m.request.verb != "" && !isRepeated && !mustGoLast:
		p.next.requests[m.Name] = m.request
	case isDue && left <= 0:
		p.next.requests[m.Name] = request{verb: look}
	case isDue:
		p.wakeIn(left)
	}
}

func (m *member) isAboutToReceive() bool {
	isFirstStep := m.record.Standing == upgrades.Upgrading && m.record.Step == ""
	return isFirstStep || m.request.verb == send || m.pending[m.Name] == send
}
