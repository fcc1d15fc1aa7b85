package upgrades

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/span"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/permit"
)

// Halted is the phase of a Status after a failure.
const Halted rollout.Phase = "halted"

const (
	firstWays = "ship a newer version, take the upgraded nodes back with %s, "
	waysOn    = firstWays + "try the failed nodes again with --retry, or go on without them with --resume"
)

// WaysOn says what an operator can do about a halt. Only a halt that the cluster has stored can be resumed.
func WaysOn(isStored bool) string {
	const rollBack = "'nodectl upgrade --rollback'"
	if isStored {
		return fmt.Sprintf(waysOn, rollBack)
	}
	return fmt.Sprintf(firstWays+"or try the failed nodes again with --retry", rollBack)
}

// A Status is an order as people see it.
type Status struct {
	Name     string           `json:"name"`
	Version  string           `json:"version"`
	Phase    rollout.Phase    `json:"phase"` // rolling, done, halted, reverting or reverted
	Summary  string           `json:"summary"`
	Strategy rollout.Strategy `json:"strategy"`
	Batch    rollout.Batch    `json:"batch,omitzero"`
	Author   string           `json:"author,omitempty"`
	Commit   string           `json:"commit,omitempty"`
	Time     time.Time        `json:"time"`
	Finished time.Time        `json:"finished,omitzero"` // see Course
	Nodes    []Member         `json:"nodes"`
	// FailedOn and Failure say what has halted it.
	FailedOn string `json:"failedOn,omitempty"`
	Failure  string `json:"failure,omitempty"`

	GoesBack bool `json:"rollback,omitempty"` // an operator has asked for a rollback

	Attempt  int  `json:"-"`
	IsPaused bool `json:"-"` // an operator's pause stops it

	ailing map[string]string // see rollout.Course
}

// A Member is a node of a Status.
type Member struct {
	Node     string   `json:"node"`
	Standing Standing `json:"state"`
	Version  string   `json:"version,omitempty"`
	Text     string   `json:"text,omitempty"`
}

// Statuses returns the orders by name, without those of a channel that no node is concerned with any more.
func (s State) Statuses() []Status {
	all := []Status{}
	for _, name := range slices.Sorted(maps.Keys(s.Orders.Upgrades)) {
		if status := s.Status(name); len(status.Nodes) > 0 || !IsChannel(name) {
			all = append(all, status)
		}
	}
	return all
}

// Status describes one order.
func (s State) Status(name string) Status {
	order, course := s.Orders.Upgrades[name], s.CourseOf(name)
	status := Status{
		Name: name, Version: order.Version(), Phase: course.Phase, Strategy: order.Strategy, Batch: course.Batch, Nodes: []Member{},
		Author: order.Author, Commit: order.Commit, Time: order.Time, Attempt: order.Attempt, Finished: course.Finished, GoesBack: order.GoesBack,
		ailing: course.Ailing,
	}
	switch {
	case course.Phase == rollout.Paused:
		status.Phase, status.FailedOn, status.Failure = Halted, course.FailedOn, course.Failure
	case course.Phase == "" && order.GoesBack:
		status.Phase = rollout.Reverting
	case course.Phase == "":
		status.Phase = rollout.Rolling
	}
	status.IsPaused = s.Orders.IsPaused && status.Phase == rollout.Rolling
	for _, node := range slices.Sorted(maps.Keys(s.Records)) {
		r, found := s.RecordOf(node)
		if !found || r.Upgrade != name {
			continue
		}
		if ailment := course.Ailing[node]; ailment != "" && r.Standing == Current {
			r.Text = ailment
		}
		status.Nodes = append(status.Nodes, Member{node, r.Standing, r.Version, r.Text})
	}
	status.Summary = status.summary()
	return status
}

// Describe returns a strategy in words.
func Describe(s rollout.Strategy) string {
	s.Parallel = 1
	return s.String()
}

// With returns the names of the nodes that have one of some standings.
func (s Status) With(standings ...Standing) (names []string) {
	for _, m := range s.Nodes {
		if slices.Contains(standings, m.Standing) {
			names = append(names, m.Node)
		}
	}
	return names
}

// IsSettled reports whether nothing more will happen until a window opens, or a node or an operator does something.
func (s Status) IsSettled() bool {
	isStopped := s.Phase == Halted || s.IsPaused
	isStaged := func(node string) bool { return slices.Contains(s.With(Staged), node) }
	switch {
	case len(s.With(Upgrading)) > 0:
		return false
	case isStopped, s.Batch.IsCanary && slices.ContainsFunc(s.Batch.Nodes, isStaged):
		return true
	}
	return len(s.With(Waiting)) == 0 && !s.Batch.IsCanary
}

func (s Status) summary() string {
	current, all := len(s.With(Current)), len(s.Nodes)-len(s.With(Exempt))
	text := fmt.Sprintf("%s is on %d of %d nodes", s.Version, current, all)
	if s.GoesBack {
		text = describeRollback(s.Version, all-current, all)
	}
	if s.Phase == Halted {
		text = fmt.Sprintf("halted by a failure on %s; %s", s.FailedOn, text)
	}
	for _, standing := range []Standing{Upgrading, Failed, Refused, Staged, Deferred, Held, Down} {
		if names := s.With(standing); len(names) > 0 {
			text += fmt.Sprintf("; %d %s (%s)", len(names), standing, rollout.Some(names))
		}
	}
	if activity := s.Activity(); activity != "" {
		text += "; " + activity
	}
	if left := s.asRollout().SoakLeft(); left > 0 && !s.IsPaused {
		text += fmt.Sprintf(", %v left", left)
	}
	return text
}

// describeRollback counts the nodes that are left, because a node without the release may never have had it.
func describeRollback(version string, left, all int) string {
	switch {
	case all == 0:
		return "rollback of " + version
	case left == 0:
		return fmt.Sprintf("rollback of %s: none of %d nodes runs it", version, all)
	}
	return fmt.Sprintf("rollback of %s: %d of %d nodes may still run it", version, left, all)
}

// Activity says what the rollout is doing, if there is more to say than that nodes reboot.
func (s Status) Activity() string {
	if s.IsPaused {
		return "paused until 'nodectl upgrade --resume'"
	}
	return rollout.Status{Rollout: s.asRollout()}.Activity()
}

func (s Status) asRollout() rollout.Rollout {
	return rollout.Rollout{Target: rollout.Revision{Strategy: s.Strategy}, Batch: s.Batch, Ailing: s.ailing}
}

// versions returns those that the nodes are known to run.
func (s Status) versions() (all []string) {
	for _, m := range s.Nodes {
		if m.Version != "" && m.Standing != Exempt {
			all = append(all, m.Version)
		}
	}
	slices.SortFunc(all, esp.CompareVersions)
	return slices.Compact(all)
}

// IsComplete reports whether every node has reached the goal.
func (s Status) IsComplete() bool {
	isOver := s.Phase == rollout.Done || s.Phase == rollout.Reverted
	return isOver && len(s.With(Current, Exempt)) == len(s.Nodes)
}

// Lag returns the version that a node has yet to get from an upgrade, and why. It is false if no upgrade has anything in store for the node.
func (s State) Lag(node string) (version, reason string, isBehind bool) {
	r, found := s.RecordOf(node)
	order, course := s.Orders.Upgrades[r.Upgrade], s.CourseOf(r.Upgrade)
	if !found || order.GoesBack || r.Standing == Current || r.Standing == Exempt {
		return "", "", false
	}
	switch {
	case r.Standing == Down:
		reason = "it is down"
	case r.Standing == Upgrading:
		reason = "it is installing " + order.Version()
	case r.Standing == Failed:
		reason = "that release has failed on it"
	case r.Standing != Waiting:
		reason = "it " + r.Text
	case course.Phase == rollout.Paused:
		reason = "the upgrade has halted"
	case s.Orders.IsPaused:
		reason = "upgrades are paused"
	case course.Batch.IsCanary:
		reason = "the canaries come first"
	default:
		reason = "the upgrade has not reached it yet"
	}
	return order.Version(), reason, true
}

// Findings returns what the cluster's owner should act on.
func (s State) Findings() (all []finding.Finding) {
	warn := func(name, cause string, stage int, remedy finding.Remedy) {
		remedy.Next = finding.Nodectl("upgrade", "--status")
		all = append(all, finding.Finding{Kind: finding.Upgrade, Subject: finding.Subject{Name: name}, Severity: finding.Warning, Cause: cause, Stage: stage, Remedy: remedy})
	}
	if s.Orders.IsPaused {
		warn("pause", "no node gets a new release", 0, finding.Suggest("%s goes on", finding.Nodectl("upgrade", "--resume")))
	}
	for _, node := range slices.Sorted(maps.Keys(s.Records)) {
		if r, isOrdered := s.RecordOf(node); isOrdered && r.IsOverdue {
			all = append(all, s.longWait(node, r))
		}
	}
	for _, status := range s.Statuses() {
		name := "to " + status.Version
		switch {
		case status.Phase == Halted && status.GoesBack:
			warn(name, status.Summary, status.Attempt, finding.Suggest("%s goes on", finding.Nodectl("upgrade", "--resume")))
		case status.Phase == Halted:
			cause := fmt.Sprintf("it is halted, with %d of %d nodes upgraded; %s: %s", len(status.With(Current)), len(status.Nodes)-len(status.With(Exempt)), status.FailedOn, status.Failure)
			warn(name, cause, status.Attempt, finding.Suggest(waysOn, finding.Nodectl("upgrade", "--rollback")))
		case len(status.With(Failed, Refused)) > 0 && status.IsSettled():
			warn(name, status.Summary, 0, finding.Remedy{})
		case status.Phase == rollout.Reverted && len(status.versions()) > 1:
			cause := "it was rolled back, and the nodes stay on different versions: " + strings.Join(status.versions(), ", ")
			warn(name, cause, 0, finding.Suggest("%s with a good release ends that", finding.Nodectl("upgrade")))
		}
	}
	return all
}

// longWait names the override.
func (s State) longWait(node string, r Record) finding.Finding {
	override := finding.Nodectl("upgrade", "--node", node, "--force")
	switch {
	case s.Orders.Upgrades[r.Upgrade].GoesBack:
		override = finding.Nodectl("upgrade", "--rollback", "--node", node, "--force")
	case IsChannel(r.Upgrade):
		override = finding.OnNode("updatectl", "reboot", "--force")
	}
	remedy := finding.Suggest("%s reboots it all the same", override)
	if override.Program == "nodectl" {
		remedy = remedy.Then(finding.Suggest("then repeat the command without those options for the other nodes"))
	}
	remedy.Next = finding.Nodectl("upgrade", "--status")
	cause := fmt.Sprintf("%s has not rebooted for over %s: it %s", node, span.Format(permit.LongWait), r.Text)
	return finding.Finding{Kind: finding.Upgrade, Subject: finding.Subject{Name: "of " + node}, Cause: cause, Remedy: remedy}
}

// WaitingName is that of the warning about a release that waits. It is an alert only from stage 1, which it has after maxWait.
const WaitingName, maxWait = "waiting", 13 * 24 * time.Hour

// VersionFindings returns a warning if a release waits for a commit, and a problem if nothing brings the declared version to some nodes.
func (s State) VersionFindings(nodes []registry.Entry, now time.Time) (all []finding.Finding) {
	add := func(name string, severity finding.Severity, stage int, cause string, remedy finding.Remedy) {
		remedy.Next = finding.Nodectl("upgrade", "--status")
		all = append(all, finding.Finding{Kind: finding.Upgrade, Subject: finding.Subject{Name: name}, Severity: severity, Stage: stage, Cause: cause, Remedy: remedy})
	}
	d, waiting, strays := s.Orders.Declared, s.WaitingVersion(), s.strays(nodes)
	switch waited := now.Sub(cmp.Or(s.Orders.WaitingSince, now)); {
	case waiting != "" && waited >= maxWait:
		add(WaitingName, finding.Warning, 1, fmt.Sprintf("%v; releases have waited for over %s", d.WaitError(waiting), span.Format(maxWait)), finding.Remedy{})
	case waiting != "":
		add(WaitingName, finding.Warning, 0, d.WaitError(waiting).Error(), finding.Remedy{})
	}
	cause := fmt.Sprintf("corebox.yaml has the version %s, which is not on %s", d.Version, rollout.Some(strays))
	switch latest, _ := s.Latest(); {
	case len(strays) == 0:
	case s.Orders.Upgrades[latest].GoesBack && d.Admits(s.Orders.Upgrades[latest].Version()):
		add("version", finding.Warning, 0, cause+" since a rollback", finding.Suggest("commit the version that runs, or run %s", finding.Nodectl("upgrade", "--retry")))
	default:
		add("version", finding.Problem, 0, cause+", and the cluster lacks a release for that", finding.Suggest("commit another version, or hand one over with %s", finding.Nodectl("upgrade")))
	}
	return all
}

// strays names the nodes that run a version which is not admitted, and that no order takes to another.
func (s State) strays(nodes []registry.Entry) (names []string) {
	d := s.Orders.Declared
	for _, n := range nodes {
		if n.Status == nil || n.Status.Version == "" || d.Admits(n.Status.Version) {
			continue
		}
		r, hasRecord := s.RecordOf(n.Name)
		order := s.Orders.Upgrades[cmp.Or(r.Upgrade, Release)]
		isComing := !order.GoesBack && d.Admits(order.Version()) && order.Selects(n.Node) && r.Standing != Exempt
		isLeaving := order.GoesBack && (!hasRecord || slices.Contains([]Standing{Waiting, Upgrading, Staged}, r.Standing))
		if !isComing && !isLeaving {
			names = append(names, n.Name)
		}
	}
	return names
}
