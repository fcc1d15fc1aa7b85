package driver

import (
	"errors"
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/base/redact"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/control/pools"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// This file takes one node through its turn. All that it goes by is in the node's record and its updater, so another driver can take over at any step.

const (
	// maxStruggle is for how long a step of the updater may keep failing. The store may still be electing a leader.
	maxStruggle = 30 * time.Second
	// maxSettling is how long a node that has passed its health gate has to report that it works.
	maxSettling = time.Minute
	// maxRefusal is how long a node keeps its turn while it lacks its permit. What that waits for is often about to end.
	maxRefusal = 30 * time.Second
	// canaryRetry is when a canary that has put its reboot off can have another turn.
	canaryRetry = 5 * time.Minute

	leftRunning = "the node keeps trying until you run 'sudo updatectl cancel' on it"
	leftOnTrial = "the node keeps that version or falls back by itself"
)

// An outcome is how far an updater has come.
type outcome int

const (
	working    outcome = iota
	waiting            // for the lock, or for its users
	putOff             // by a hook, a job or the permit
	struggling         // a step has failed, and the updater repeats it
	halted             // the reboot lock refuses the version
	cancelled
	badDelta
	fellBack
	staged // the node reboots later
	upgraded
)

// judge reads the status of a node that has accepted a version. Every role may read the text.
func judge(f Facts, version string) (outcome, string) {
	s, isUnderWay := f.Status, f.IsUpdatingTo(version)
	switch {
	case s.State == control.Trial && !s.Until.IsZero():
		return waiting, fmt.Sprintf("checking the health of %s, which must pass by %s or the node falls back", s.Running.Version, s.Until.Format("2006-01-02 15:04 MST"))
	case s.State == control.Trial:
		return working, "checking the health of " + s.Running.Version
	case f.isPreparing(version):
		return working, "preparing to reboot"
	case s.State == control.Preparing && !s.Failed: // a brief step after the health gate
		return working, ""
	case !isUnderWay && s.Running.Version == version:
		return upgraded, ""
	case s.State == control.Rebooting: // also out of a trial, which is no update of its own
		return working, string(s.State)
	case !isUnderWay && errors.Is(s.ErrorCode.Received(s.Error), errcode.BadDelta): // a rejection is from an earlier try
		return badDelta, "the release does not apply"
	case f.HasRejected(version):
		return fellBack, fmt.Sprintf("%s has failed, and the node is back on %s", version, s.Running.Version)
	case !isUnderWay:
		return cancelled, "the update was cancelled"
	case s.Failed:
		return struggling, "a step of the update fails"
	case s.State == control.Downloading:
		return working, "writing slot " + s.Other.Name
	case s.State != control.Waiting:
		return working, string(s.State)
	case f.waitsFor(errcode.Halted):
		return halted, "it may not reboot"
	case f.waitsFor(errcode.AwaitsWindow):
		return staged, fmt.Sprintf("reboots into %s in its window, from %s", version, s.Until.Format(windowFormat))
	case f.waitsFor(errcode.AwaitsReboot):
		return staged, "starts " + version + " when you reboot it"
	case putsOff(s.Cause) != "":
		return putOff, putsOff(s.Cause)
	}
	return waiting, "waiting"
}

// putsOff says how a node waits if a plan.Cause is its own "not now". A client for another system cannot import that package.
func putsOff(cause string) string {
	switch cause {
	case "hook":
		return "reboots when its hooks agree"
	case "window": // without errcode.AwaitsWindow
		return "reboots when its job or backup has ended"
	case permitCause:
		return "reboots when it gets its permit"
	}
	return ""
}

// begin starts a turn.
func (m *member) begin() {
	m.take(underWay())
	m.record.Step, m.record.NeedsWhole = "", false
	m.record.Goal, m.record.BootID = m.goal(), m.bootID()
	m.record.Problems = TopicsOf(m.Status) // an operator may yet make it a canary
	m.turnAge()
}

// adopt follows an update that is too far along to wait for a turn. The node gets no permit.
func (m *member) adopt() {
	m.take(underWay())
	m.record.Step, m.record.Goal = upgrades.Accepted, ""
}

func (m *member) goal() string {
	if m.order.GoesBack && m.record.Goal != "" {
		return m.record.Goal
	}
	if m.order.GoesBack {
		return m.seen.Facts.Status.Other.Version
	}
	image, _ := m.order.ImageFor(m.seen.Facts.Platform())
	return image.Version
}

func (m *member) turnAge() time.Duration { return m.age("turn", "") }

// follow takes the next step of a turn.
func (m *member) follow() {
	m.condition = rollout.Changing
	age, stepAge := m.turnAge(), m.age("step", string(m.record.Step))
	isNews := m.isSeen && m.now.Sub(m.seen.At) <= age && m.pending[m.Name] == ""
	switch {
	case age > m.order.Timeout && m.record.Step != upgrades.Settling:
		m.giveUp()
	case m.record.Step == upgrades.Settling:
		if m.hasSettled() || stepAge > maxSettling {
			m.take(is(upgrades.Current, rollout.Arrived, "runs %s", m.record.Version))
		}
	case !isNews:
	case m.record.Step == "":
		m.sendIfReady()
	case m.record.Step == upgrades.Sending:
		m.afterSending()
	default:
		m.watch(stepAge)
	}
}

func (m *member) giveUp() {
	advice := leftRunning
	switch {
	case m.seen.Err != nil && !nodeapi.HasResponded(m.seen.Err):
		advice = "reset the node; after three failed boots it starts the old version"
	case m.seen.Facts.isMidway():
		advice = leftOnTrial
	}
	m.fail(m.record.HasDetail, "no result within %v; %s", m.order.Timeout, advice)
}

func (m *member) fail(hasDetail bool, format string, args ...any) {
	a := is(upgrades.Failed, rollout.Broken, format, args...)
	a.HasDetail = hasDetail
	m.take(a)
}

// sendIfReady ends the turn without a failure if the node has gone down or been pinned since it was chosen, or the rollout has halted.
func (m *member) sendIfReady() {
	switch a := m.assess(); {
	case a.isReady() && !m.isHalted():
		m.send()
	case a.Standing == upgrades.Upgrading:
		m.record.Step = upgrades.Accepted
	default:
		m.take(a)
	}
}

func (m *member) send() {
	m.record.Step, m.record.HasDetail = upgrades.Sending, false
	switch {
	case m.order.GoesBack:
		m.record.Text, m.request = "going back to "+m.record.Goal, request{verb: rollBack, order: nodeapi.UpgradeOrder{Force: m.order.Forces(m.now)}}
	case upgrades.IsChannel(m.record.Upgrade):
		m.record.Text, m.request = "may reboot into "+m.record.Goal, request{verb: check}
	default:
		m.sendBundle()
	}
}

// sendBundle prefers a delta. The whole release follows only if the DELTA has failed, and not the new version.
func (m *member) sendBundle() {
	f := m.seen.Facts
	image, _ := m.order.ImageFor(f.Platform())
	bundle, kind := image.Bundles[0], "the whole release"
	for _, b := range image.Bundles[1:] {
		if b.From == f.Status.Running.Version && !f.HasOtherRoot(b.FromRootHash) && !m.record.NeedsWhole {
			bundle, kind = b, "the delta"
		}
	}
	m.record.Text = fmt.Sprintf("sending %s, %s", kind, size.Human(uint64(bundle.Size)))
	if m.record.NeedsWhole {
		m.record.Text += ", because the delta does not apply"
	}
	order := nodeapi.UpgradeOrder{Root: image.Root, Now: m.order.Now, Retry: m.mayEndHalt(), IsRepair: m.order.IsForOneNode(), Force: m.order.Forces(m.now)}
	m.request = request{verb: send, bundle: bundle, order: order}
}

// mayEndHalt reports whether the rollout goes on after a failure. A node without a permit then has to end the halt of the reboot lock.
func (m *member) mayEndHalt() bool {
	if m.isHalted() {
		return false
	}
	for node := range m.state.Records {
		r, isOurs := m.state.RecordOf(node)
		hasFailed := r.Standing == upgrades.Failed || m.sightings[node].Facts.HasRejected(m.record.Goal)
		if isOurs && hasFailed {
			return true
		}
	}
	return m.order.Retry
}

func (m *member) afterSending() {
	s, goal := m.seen, m.record.Goal
	isPassing := errors.Is(s.Refusal, errcode.Busy) || errors.Is(s.Refusal, errcode.NoUpdater)
	isRefused := nodeapi.HasResponded(s.Refusal) && !isPassing
	// An earlier driver's request, or one whose response was lost, shows in the updater.
	hasEffect := s.Facts.IsUpdatingTo(goal) || s.Facts.Status.Running.Version == goal || s.Facts.HasRejected(goal) && !m.order.Retry
	switch {
	case s.After != look && s.Refusal == nil, s.After == check: // a node asks for the lock again by itself, only later
		m.record.Step = upgrades.Accepted
	case errors.Is(s.Refusal, errcode.BadDelta) && !m.record.NeedsWhole && s.Err == nil:
		m.record.NeedsWhole = true
		m.send()
	case isRefused && s.Err == nil && m.assess().isReady():
		m.fail(false, "%.500s", redact.URLs(s.Refusal.Error()))
	case s.IsUnsent, isRefused && s.Err == nil: // a node that has begun to reboot may respond with an error too
		m.record.Step = ""
		m.sendIfReady()
	case s.Err != nil:
		m.showSilence()
	case hasEffect:
		m.record.Step = upgrades.Accepted
	default:
		m.sendIfReady()
	}
}

func (m *member) showSilence() {
	m.record.Text, m.record.HasDetail = "waiting for it to respond again", false
	switch {
	case errors.Is(m.seen.Err, errcode.NoUpdater): // as at each reboot
		m.record.Text = "waiting for updated.service to start"
	case nodeapi.HasResponded(m.seen.Err):
		m.record.Text, m.record.HasDetail = "waiting", true
	}
}

func (m *member) watch(stepAge time.Duration) {
	if m.seen.Err != nil {
		m.showSilence()
		return
	}
	result, text := judge(m.seen.Facts, m.goal())
	isChannel := upgrades.IsChannel(m.record.Upgrade) && !m.order.GoesBack
	maySend := m.record.Goal != "" && !isChannel && !m.order.GoesBack
	isUnwanted := m.isHalted() || !m.state.Orders.Declared.Admits(m.goal())
	isStopped := isUnwanted && !m.order.GoesBack // a node that has not rebooted yet is spared the release
	switch {
	case isStopped && m.mustCancel():
		m.request = request{verb: cancel}
	case isStopped && (result == cancelled || result == badDelta || isChannel && result == waiting && !m.seen.Facts.isMidway()):
		m.take(m.assess())
	case result == putOff:
		m.giveBack(text, stepAge)
	case result == cancelled && m.record.Step == upgrades.PutOff: // by giveBack
		m.replaced[m.Name] = m.now
		m.take(m.assess())
	case m.record.Step == upgrades.PutOff && (result == working || result == waiting) && !m.seen.Facts.isMidway(): // it asks again
	case result == badDelta && maySend && !m.record.NeedsWhole:
		m.record.NeedsWhole = true
		m.send()
	case result == halted && maySend && m.mayEndHalt():
		m.send()
	case isChannel && (result == staged || result == cancelled):
		m.take(m.assess())
	case result == staged:
		m.take(is(upgrades.Staged, rollout.Staged, "%s", text))
	case result == upgraded:
		m.record.Step, m.record.HasDetail = upgrades.Settling, false
	case result == struggling && m.record.Step == upgrades.Struggling && stepAge > maxStruggle:
		m.fail(true, "%s; %s", text, leftRunning)
	case result == struggling:
		m.record.Step, m.record.Text, m.record.HasDetail = upgrades.Struggling, text, true
	case result != working && result != waiting:
		m.fail(true, "%s", text)
	case m.record.HasDetail && result == working && m.seen.Facts.Status.Cause == lockCause: // it only asks again
	case text != "":
		m.record.Step, m.record.Text, m.record.HasDetail = upgrades.Accepted, text, result == waiting
	}
}

// giveBack ends the turn of a node that says "not now", so that it holds up no other. The node keeps the release, and reboots when it can.
// A canary does not: another node takes its place, and the release must reach no further node during that one's soak.
func (m *member) giveBack(text string, stepAge time.Duration) {
	isNew := m.record.Step != upgrades.PutOff
	m.record.Step, m.record.Text, m.record.HasDetail = upgrades.PutOff, text, true
	switch {
	case m.seen.Facts.Status.Cause == permitCause && (isNew || stepAge < maxRefusal):
	case upgrades.IsChannel(m.record.Upgrade) && !m.order.GoesBack:
		m.take(m.assess())
	case m.isCanary():
		m.request = request{verb: cancel}
	default:
		m.take(is(upgrades.Staged, rollout.Staged, "%s", text).withDetail())
	}
}

// hasSettled reports whether the node's status is that of its new boot, and has what the next batch relies on.
func (m *member) hasSettled() bool {
	if m.Status == nil || m.Status.BootID == m.record.BootID && m.record.BootID != "" {
		return false
	}
	return !pools.IsStarting(m.Status, m.record.Services, m.view.Services[m.Name])
}
