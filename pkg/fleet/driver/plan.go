package driver

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/permit"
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
	ages         clock.Ages[fact]
	// lackedBundle is when no replica last had a bundle, and lackedAt the serial of the orders then.
	lackedBundle time.Time
	lackedAt     int
	// replaced has when each canary has put its reboot off.
	replaced map[string]time.Time
}

type madeRequest struct {
	verb   verb
	digest string
	at     time.Time
}

func newPlanner(o Options) *planner {
	return &planner{Options: o, sightings: map[string]Sighting{}, pending: map[string]verb{}, lastRequests: map[string]madeRequest{}, replaced: map[string]time.Time{}}
}

// A plan is carried out in this order: the state is stored, and THEN the requests are made.
type plan struct {
	state    upgrades.State
	requests map[string]request // by node
	runner.Steps
}

// A pass makes one plan.
type pass struct {
	*planner
	view  View
	state upgrades.State // as it is stored
	now   time.Time
	next  plan

	shared map[string][]string // see View.sharedServices
}

// A fact is something about a node or an order whose age counts.
type fact struct {
	kind, name string
	attempt    int
	detail     string
}

func (p *planner) plan(state upgrades.State, view View, now time.Time) plan {
	p.ages.Advance(now)
	s := &pass{planner: p, view: view, state: state, now: now, shared: view.sharedServices()}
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
		m.noteLongWait()
		if m.record.Upgrade != "" {
			s.next.state.Records[m.Name] = m.record
		}
	}
	s.next.state.Orders = s.next.state.Timed(s.withChannels(), now)
	if !s.next.state.Orders.WaitingSince.Equal(state.Orders.WaitingSince) {
		s.next.state.Orders.Serial = state.Orders.Serial + 1
	}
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
	m.record.Services = p.namesToKeep(e, m.record)
	return m
}

// namesToKeep returns the value of Record.Services. A name that a node without a problem lacks was removed, unless it has not
// returned since the node's upgrade.
func (p *pass) namesToKeep(e registry.Entry, r upgrades.Record) []string {
	isWell := e.Status != nil && len(e.Status.Drain.By) == 0 && len(problemsOf(e.Status)) == 0
	switch {
	case !isWell, r.Standing == upgrades.Upgrading:
		return slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.Services, p.shared[e.Name]))))
	case r.Standing == upgrades.Current:
		return lists.Filter(r.Services, func(name string) bool { return !slices.Contains(p.view.Services[e.Name], name) })
	}
	return p.shared[e.Name]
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
	age := p.ages.Of(fact{"course", name, course.Attempt, fmt.Sprint(course.Course)})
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
	if !order.Forces(p.now) {
		release.Permit, release.IsRepair = p.permitFacts(name, all), order.IsForOneNode()
	}
	next := release.Advance()
	for _, m := range members {
		if slices.Contains(next.Granted, m.Name) {
			m.begin()
		}
	}
	showWaits(members, order, next.Refused)
	if len(ailments) > 0 || next.Batch.Closes {
		p.next.WakeIn(time.Second)
	} else if next.Batch.Soaks && !release.IsPaused {
		p.next.WakeIn(min(order.Strategy.Soak-next.Batch.Soaked-age, max(order.Strategy.Soak/soakLooks, time.Second), time.Minute))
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
// The replicas go back last, because their earlier release may be unable to drive.
func (m *member) rank() int {
	f := m.seen.Facts
	switch {
	case m.order.GoesBack && m.Replica:
		return 2
	case f.Status.Update != nil && !f.Publisher, f.HasRejected(m.order.Version()):
		return 0
	}
	return 1
}

func (m *member) host() rollout.Host {
	isOnline := m.record.Standing != upgrades.Down
	if m.record.Standing == upgrades.Current {
		isOnline = m.Status != nil
	}
	return rollout.Host{Name: m.Name, Labels: m.Labels, Online: isOnline, Condition: m.condition, Reason: m.record.Text, HasProblem: len(problemsOf(m.Status)) > 0}
}

// showWaits puts into the records what only the strategy and the permit show.
func showWaits(members []*member, order upgrades.Order, refused map[string]permit.Refusal) {
	for _, m := range members {
		r := &m.record
		refusal, isRefused := refused[m.Name]
		switch a := (Assessment{Standing: r.Standing}).Holding(order, m.Name); {
		case a.Standing != r.Standing:
			r.Standing, r.Text, r.HasDetail = a.Standing, a.Text, false
		case isRefused && refusal.Passes:
			r.Text, m.isRefused = "waits "+refusal.Reason, true
		case isRefused:
			r.Standing, r.Text, m.isRefused = upgrades.Deferred, "waits, "+refusal.Reason, true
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
		p.next.WakeIn(time.Second) // for its time limits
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
		p.next.WakeIn(left)
	}
}

func (m *member) isAboutToReceive() bool {
	isFirstStep := m.record.Standing == upgrades.Upgrading && m.record.Step == ""
	return isFirstStep || m.request.verb == send || m.pending[m.Name] == send
}
