package driver

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/permit"
)

// This file brings the record of one node up to date, and decides when to ask the node again.

const (
	// A node in a turn is asked this often. That also makes its updater look at the health gate, which it otherwise does every two seconds.
	quickestLook, slowestLookInTurn = 200 * time.Millisecond, time.Second
	// slowestLook is for a change that does not show in a node's status, such as the end of a pin.
	slowestLook = 30 * time.Second
	// maxStart is how long after a boot the updater may be missing.
	maxStart = time.Minute
)

// A member is a node in one pass.
type member struct {
	*pass
	registry.Entry
	order  upgrades.Order
	record upgrades.Record
	seen   Sighting
	isSeen bool

	condition rollout.Condition
	isKnown   bool // the record responds to the latest orders
	isRefused bool // its permit is
	request   request
}

// markOf changes with whatever in a node's status is a reason to ask the node again.
func markOf(status *registry.Status) string {
	if status == nil {
		return ""
	}
	return status.BootID + " " + comingVersion(status)
}

// comingVersion returns the version of a node's update, or "".
func comingVersion(status *registry.Status) string {
	if status == nil {
		return ""
	}
	_, coming, _ := strings.Cut(status.Update, ":")
	return coming
}

// age returns for how long each pass has asked for the same fact about the node.
func (m *member) age(kind, detail string) time.Duration {
	return m.ages.Of(fact{kind, m.Name, m.record.Attempt, detail})
}

func (m *member) bootID() string {
	if m.Status == nil {
		return ""
	}
	return m.Status.BootID
}

func (m *member) isCanary() bool {
	return m.state.CourseOf(m.record.Upgrade).Batch.HasCanary(m.Name)
}

func (m *member) isHalted() bool { return m.state.CourseOf(m.record.Upgrade).Phase == rollout.Paused }

// take makes an assessment the node's record.
func (m *member) take(a Assessment) {
	r := &m.record
	wasCurrent := r.Standing == upgrades.Current
	r.Standing, r.Text, r.HasDetail, m.condition = a.Standing, a.Text, a.HasDetail, a.condition
	if a.Standing == upgrades.Upgrading || a.Standing == upgrades.Staged {
		return
	}
	r.Step, r.Goal, r.NeedsWhole = "", "", false
	if !slices.Contains(m.state.CourseOf(r.Upgrade).Unproved(), m.Name) {
		r.Problems = nil
	}
	isSoaking := wasCurrent && m.isCanary() && r.BootID != "" // another boot is then an ailment
	switch {
	case a.Standing != upgrades.Current:
		r.BootID = ""
	case !isSoaking:
		r.HasArrived, r.BootID = true, m.bootID()
	}
}

// assess goes by the latest sighting.
func (m *member) assess() Assessment {
	f, err, declared := m.seen.Facts, m.seen.Err, m.state.Orders.Declared
	switch {
	case errors.Is(err, errcode.NoUpdater) && m.age("start", m.bootID()) < maxStart:
		return is(upgrades.Waiting, rollout.Later, "waiting for updated.service to start")
	case err != nil || !m.isSeen:
		return silent(err)
	case m.seen.IsTooOld(m.Status):
		return refused("%v", version.ErrTooOld)
	case m.now.Sub(m.replaced[m.Name]) < canaryRetry && f.Status.Update == nil && f.Status.Running.Version != m.goal():
		return is(upgrades.Deferred, rollout.Later, "has put its reboot off, so another node is the canary; it is asked again later")
	case m.order.GoesBack && m.order.IsDeclared:
		return AssessReturn(m.order, f, m.record.HasArrived).Admitting(declared, m.goal())
	case m.order.GoesBack:
		return AssessReturn(m.order, f, m.record.HasArrived)
	case upgrades.IsChannel(m.record.Upgrade):
		return assessFollower(m.order.Version(), f).Admitting(declared, m.goal())
	}
	order := m.order
	order.Retry = order.Retry && !m.record.HasArrived
	a := assessTaker(order, f, m.StagesEarly).Admitting(declared, m.goal())
	if obstacle := m.obstacle(); obstacle != "" && a.isReady() {
		return refused("%s; run 'nodectl upgrade' again", obstacle)
	}
	return a
}

// obstacle says why the bundles for a node cannot be used, or returns "".
func (m *member) obstacle() string {
	image, _ := m.order.ImageFor(m.seen.Facts.Platform())
	_, isRevoked := m.view.Revoked[m.order.Signer]
	switch {
	case isRevoked:
		return "the credentials that have handed it over are revoked"
	case len(image.Bundles) == 0, m.now.Sub(m.lackedBundle) < slowestLook && m.lackedAt == m.state.Orders.Serial:
		return "no replica that is up has it"
	case !image.Expires.IsZero() && m.now.After(image.Expires):
		return "its signature has expired"
	}
	return ""
}

// update is the whole of a pass for one node, before the state machine grants turns.
func (m *member) update() {
	isAnswer := m.isSeen && m.seen.Serial == m.state.Orders.Serial
	isSameBoot := m.Status == nil || m.Status.BootID == m.record.BootID
	staysCurrent := m.record.Standing == upgrades.Current && isSameBoot
	m.isKnown = isAnswer || staysCurrent || m.Status == nil || m.record.Standing == upgrades.Upgrading
	if m.isSeen && m.seen.Err == nil && !staysCurrent {
		m.record.Version = m.seen.Facts.Status.Running.Version
	}
	switch {
	case m.record.Standing == upgrades.Upgrading:
		m.follow()
	case staysCurrent, !m.isKnown, m.isSeen && m.seen.Mark != markOf(m.Status) && m.Status != nil:
		m.keep()
	default:
		m.reassess()
	}
}

// keep leaves the record as it is until the node has responded.
func (m *member) keep() {
	switch m.record.Standing {
	case upgrades.Current:
		m.condition = rollout.Arrived
	case upgrades.Failed:
		m.condition = rollout.Broken
	case upgrades.Staged:
		m.condition = rollout.Staged
	case "":
		m.record.Standing, m.condition = upgrades.Waiting, rollout.Later
	default:
		m.condition = rollout.Later
	}
}

func (m *member) reassess() {
	a, was, f := m.assess(), m.record.Standing, m.seen.Facts
	isSilent := !m.isSeen || m.seen.Err != nil
	hasGoneOn := a.Standing == upgrades.Current || f.HasRejected(m.goal())
	switch {
	case isSilent && (was == upgrades.Current || was == upgrades.Staged):
		m.keep()
	case isSilent && m.record.Step != "" && m.turnAge() < m.order.Timeout: // an earlier order has it reboot
		m.record.Standing, m.record.Text, m.condition = upgrades.Waiting, elsewhere().Text, rollout.Later
	case was == upgrades.Staged && m.record.Step == upgrades.PutOff && !m.order.Forces(m.now) && f.IsUpdatingTo(m.goal()) && !f.isMidway() && f.Status.Running.Version != m.goal():
		m.keep()
	case was == upgrades.Failed && a.Standing != upgrades.Current:
		m.keep()
	case a.Standing == upgrades.Upgrading, was == upgrades.Staged && hasGoneOn:
		m.adopt()
	case was == upgrades.Staged && a.Standing != upgrades.Staged && f.IsUpdatingTo(m.goal()) && !m.order.Now: // its window is open
		m.keep()
	case was == upgrades.Current && a.Standing != upgrades.Current && m.isCanary() && !f.isMidway():
		m.fail(true, "it no longer runs %s", m.goal())
	case was == upgrades.Current && f.isMidway():
		m.keep()
	case m.order.GoesBack && f.isMidway() && a.Holding(m.order, m.Name).isReady() && !m.isHalted():
		m.begin() // it has the reboot lock already, for which the node in its turn would wait
	default:
		m.take(a)
	}
	if !isSilent && m.mustCancel() {
		m.request = request{verb: cancel}
	}
}

// mustCancel reports whether a node would later reboot by itself into a release that has been given up, or that is not admitted.
func (m *member) mustCancel() bool {
	f := m.seen.Facts
	if f.isMidway() || f.Publisher || f.Status.Update == nil {
		return false
	}
	if coming := f.Status.Update.Version; esp.CompareVersions(coming, f.Status.Running.Version) > 0 && !m.state.Orders.Declared.Admits(coming) {
		return true
	}
	image, hasImage := m.order.ImageFor(f.Platform())
	isComing := hasImage && f.IsUpdatingTo(image.Version) && f.Status.Running.Version != image.Version
	if !isComing {
		return false
	}
	hasReceived := m.record.Standing == upgrades.Staged || m.record.Standing == upgrades.Upgrading
	return m.order.GoesBack && !m.record.HasArrived || m.isHalted() && hasReceived
}

// nextLook returns how long after its last sighting a node is asked again. It is false if only a change of its status is a reason.
func (m *member) nextLook() (time.Duration, bool) {
	r := m.record
	// Whatever has just changed is likely to change again soon.
	calm := m.age("text", string(r.Standing)+r.Text+m.bootID()) / 8
	staysCurrent := r.Standing == upgrades.Current && (m.Status == nil || m.Status.BootID == r.BootID)
	switch {
	case !m.isKnown: // the whole rollout waits for its response
		return 0, true
	case r.Standing == upgrades.Upgrading && r.Step == upgrades.Settling:
		return 0, false
	case staysCurrent && comingVersion(m.Status) == "":
		return 0, false
	case !m.isSeen, m.seen.Serial != m.state.Orders.Serial, m.seen.Mark != markOf(m.Status):
		return 0, true
	case r.Standing == upgrades.Upgrading && r.Step == "":
		return 0, true
	case r.Standing == upgrades.Upgrading:
		return min(max(calm/4, quickestLook), slowestLookInTurn), true
	case m.seen.Err != nil && m.Status == nil:
		return slowestLook, true
	case m.seen.Err != nil, m.seen.Facts.isMidway(), r.Standing == upgrades.Waiting && m.condition == rollout.Later:
		return min(max(calm, quickestLook), slowestLook), true
	case r.Standing == upgrades.Deferred, r.Standing == upgrades.Refused, r.Standing == upgrades.Staged:
		return m.untilWindow(), true
	}
	return 0, false
}

func (m *member) untilWindow() time.Duration {
	opens := m.seen.Facts.Status.NextWindow
	if opens.IsZero() {
		return slowestLook
	}
	return min(max(opens.Sub(m.seen.At), time.Second), slowestLook)
}

// noteLongWait marks a node that has waited for its permit, or has put its reboot off, for so long that this is a problem.
func (m *member) noteLongWait() {
	_, wasReplaced := m.replaced[m.Name]
	isBehind := m.record.Standing != upgrades.Current && m.record.Standing != upgrades.Down && m.record.Standing != upgrades.Held
	if !isBehind || !m.isRefused && !wasReplaced && m.record.Step != upgrades.PutOff {
		m.record.IsOverdue = m.record.IsOverdue && !m.isKnown
		delete(m.replaced, m.Name)
		return
	}
	left := permit.LongWait - m.age("wait", "")
	m.record.IsOverdue = m.record.IsOverdue || left <= 0
	if left > 0 {
		m.next.WakeIn(left)
	}
}
