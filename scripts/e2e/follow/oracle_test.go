//go:build full

package follow

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// This file judges the cluster only by what its commands print, and by the files on its nodes.

const patience = 150 * time.Second

type status struct {
	Leader  string
	Approve string
	State   struct {
		Applied struct{ ID string }
		Attempt struct{ Head, Outcome string }
	}
	Details struct{ Error string }
	Groups  map[string]struct{ Error string }
}

type problem struct {
	Topic, Text string
	Warning     bool
}

type event struct{ Author, Target, Result, Detail string }

type revision struct {
	Number int
	Author string
}

func ask[T status | []problem | []event | []revision](w *world, command string) (reply T, err error) {
	text, err := w.operator().Try("timeout 20 nodectl " + command + " -o json 2>/dev/null")
	if err != nil {
		return reply, err
	}
	return reply, json.Unmarshal([]byte(text), &reply)
}

func (w *world) status() (status, error) { return ask[status](w, "follow") }

// eventually returns a violation unless a condition comes to hold.
func (w *world) eventually(kind string, condition func() error) error {
	for deadline := time.Now().Add(patience); ; time.Sleep(time.Second) {
		err := condition()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			report, _ := w.operator().Try("nodectl follow; nodectl problems; nodectl group list; nodectl events -n 15") // it only helps to explain
			return sequence.Violated(kind, fmt.Sprintf("%v\n%s", err, report))
		}
	}
}

// settle ends the faults. Then each node must have the newest commit, or a problem must say why not.
func (w *world) settle() error {
	w.heal()
	w.Boot()
	head := w.head()
	var err error
	if head.fault == "" {
		err = w.awaitApplied(head)
	} else {
		err = w.awaitRefused(head)
	}
	if err != nil {
		return err
	}
	return w.eventually("each change has its event", w.checkEvents)
}

func (w *world) awaitOutcome(head commit) (s status, err error) {
	err = w.eventually("a commit gets an outcome", func() error {
		s, err = w.status()
		isOpen := slices.Contains([]string{"applying", "delayed"}, s.State.Attempt.Outcome)
		if err == nil && (s.State.Attempt.Head != head.id || isOpen) {
			return fmt.Errorf("commit %s has none", head.short())
		}
		return err
	})
	return s, err
}

// awaitApplied acts as the operator whom a problem asks, if the faults or a rewrite excuse that problem.
func (w *world) awaitApplied(head commit) error {
	s, err := w.awaitOutcome(head)
	if err != nil {
		return err
	}
	if s.State.Attempt.Outcome == "applied" && w.wasRewritten && w.isOnlyNews() {
		return sequence.Violated("a rewritten history needs consent", head.short()+" was applied")
	}
	for tries := 0; s.State.Attempt.Outcome != "applied"; tries++ {
		command, err := w.wayOn(head, s)
		if err != nil {
			return err
		}
		if tries == 2 {
			return sequence.Violated("the way on leads on", fmt.Sprintf("%+v", s))
		}
		w.T.Logf("%s: %s %s %v", head.short(), s.State.Attempt.Outcome, s.Details.Error, s.Groups)
		w.requests[head.short()]++
		w.operator().Run("nodectl follow --timeout 2m " + command + " || true") // the outcome is judged next
		s, err = w.awaitOutcome(head)
		if err != nil {
			return err
		}
	}
	if s.State.Applied.ID != head.id {
		return sequence.Violated("the status names the commit that runs", s.State.Applied.ID)
	}
	if err := w.eventually("each node has the newest commit", func() error { return w.compareNodes(head.fleet) }); err != nil {
		return err
	}
	w.settled, w.hadFault, w.wasRewritten = len(w.history), false, false
	return w.eventually("an applied commit is no problem", func() error { return w.findProblem("git ", "", false) })
}

// isOnlyNews reports whether only one commit was pushed since all nodes were up to date.
func (w *world) isOnlyNews() bool { return w.settled == len(w.history)-1 }

func (w *world) wayOn(head commit, s status) (command string, err error) {
	if err := w.findProblem("git ", "", true); err != nil {
		return "", sequence.Violated("a problem says why not", err.Error())
	}
	switch outcome := s.State.Attempt.Outcome; {
	case outcome == "needs consent" && w.wasRewritten:
		if _, err := w.operator().Try("nodectl follow --approve " + head.short()); err == nil {
			return "", sequence.Violated("consent needs its code", "the commit alone was accepted")
		}
		return "--approve " + s.Approve, w.checkUnchanged()
	case outcome == "failed" && w.hadFault:
		w.Refused()
		return "--retry", nil
	}
	return "", sequence.Violated("a good commit is applied", fmt.Sprintf("%+v", s))
}

func (w *world) awaitRefused(head commit) error {
	s, err := w.awaitOutcome(head)
	if err != nil {
		return err
	}
	where := head.brokenFile()
	switch head.fault {
	case "syntax":
		where += ":" // before its line
	case "unit": // the problem names the group
		where = "has failed"
	}
	if err := w.findProblem("git ", where, true); err != nil {
		return sequence.Violated("a broken commit is a problem with its file", fmt.Sprintf("%v; %+v", err, s))
	}
	return w.checkUnchanged()
}

// checkUnchanged is for a head that was not applied. It applies if no good commit lies between that and the last check.
func (w *world) checkUnchanged() error {
	between := w.history[w.settled : len(w.history)-1]
	if slices.ContainsFunc(between, func(c commit) bool {
		return c.fault == "" || c.fault == "unit" && !c.equal(w.history[w.settled-1].fleet)
	}) {
		return nil
	}
	last := w.history[w.settled-1].fleet
	return w.eventually("a refused commit changes nothing", func() error { return w.compareNodes(last) })
}

func (w *world) compareNodes(want fleet) error {
	for _, n := range w.Nodes {
		got, err := n.Try(listFiles + "; if [ -e /etc/systemd/system/broken.service ]; then echo broken.service; fi")
		if err != nil {
			return err
		}
		if wanted := want.onNode(w.roles[n.Name]); got != wanted {
			return fmt.Errorf("%s has %q, and not %q", n.Name, got, wanted)
		}
	}
	return nil
}

// findProblem fails unless a problem with that start of its topic, and that part of its text, exists just if it is wanted.
func (w *world) findProblem(topic, text string, isWanted bool) error {
	all, err := ask[[]problem](w, "problems")
	matches := func(p problem) bool { return strings.HasPrefix(p.Topic, topic) && strings.Contains(p.Text, text) }
	if err == nil && slices.ContainsFunc(all, matches) != isWanted {
		return fmt.Errorf("for %q and %q, the problems are %+v", topic, text, all)
	}
	return err
}

// checkEvents also finds work that a new leader has repeated.
func (w *world) checkEvents() error {
	events, err := ask[[]event](w, "events -n 5000")
	if err != nil {
		return err
	}
	count := func(c commit, target, result string) (n int) {
		for _, e := range events {
			if e.Author == "commit "+c.short()+" (ann@example.com)" && e.Target == target && (result == "" || e.Result == result) {
				n++
			}
		}
		return n
	}
	groups := map[string]bool{}
	for _, c := range w.history {
		if n := count(c, "commit/"+c.short(), "ok"); n > 1+w.requests[c.short()] {
			return fmt.Errorf("commit %s was applied %d times", c.short(), n)
		}
		for name := range c.groups {
			groups[name] = true
		}
	}
	head, result := w.head(), "ok"
	if head.fault != "" {
		result = "failed"
	}
	if count(head, "commit/"+head.short(), result) == 0 {
		return fmt.Errorf("commit %s has no event that says %s", head.short(), result)
	}
	for name := range groups {
		revisions, err := ask[[]revision](w, "group history "+name)
		if err != nil && head.fault == "" && head.has(name) { // any other may never have been stored
			return err
		}
		if err := w.checkRevisions(name, revisions, count); err != nil {
			return err
		}
	}
	return nil
}

func (w *world) checkRevisions(group string, revisions []revision, countEvents func(c commit, target, result string) int) error {
	stored := map[string]int{}
	for _, r := range revisions {
		at := slices.IndexFunc(w.history, func(c commit) bool { return strings.HasPrefix(r.Author, "commit "+c.short()) })
		if at < 0 {
			return fmt.Errorf("revision %d of %s is by %s", r.Number, group, r.Author)
		}
		c := w.history[at]
		stored[c.id]++
		if stored[c.id] > 1+w.requests[c.short()] {
			return fmt.Errorf("commit %s has stored %d revisions of %s", c.short(), stored[c.id], group)
		}
		if countEvents(c, "group/"+group, "") < stored[c.id] {
			return fmt.Errorf("revision %d of %s has no event", r.Number, group)
		}
	}
	return nil
}

// checkDrift needs a cluster that has settled on a good commit.
func (w *world) checkDrift() error {
	now := w.head().fleet
	at := slices.IndexFunc(now.names(), func(name string) bool { return now.groups[name].role != "b" })
	name := now.names()[at]
	w.Nodes[0].Run("echo edited >/etc/fleet/group-" + name)
	if err := w.eventually("drift is a warning", func() error { return w.findProblem("drift "+name, "node1", true) }); err != nil {
		return err
	}
	if said := w.Nodes[0].Run("nodectl group delete --dry-run " + name); !strings.Contains(said, "the next commit will replace") {
		return sequence.Violated("a change by hand gets a notice", said)
	}
	w.push(commit{fleet: now})
	if err := w.settle(); err != nil {
		return err
	}
	return w.eventually("a commit repairs drift", func() error { return w.findProblem("drift ", "", false) })
}

func (w *world) checkSecrecy() error {
	said := w.operator().Run("nodectl follow; nodectl follow -o json; nodectl problems; nodectl events -n 5000 -o json")
	for _, n := range w.Nodes {
		said += n.Run("journalctl --no-pager; ls /run/corebox/secrets 2>/dev/null | sed 's/^/delivered: /'")
	}
	for _, private := range []string{token, w.keyLine(), "delivered: git-"} {
		if strings.Contains(said, private) {
			return sequence.Violated("the credential stays secret", private)
		}
	}
	return nil
}
