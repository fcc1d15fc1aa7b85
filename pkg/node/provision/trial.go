//go:build !client

package provision

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/node/change"
)

const (
	trialFile = stateDir + "/trial.json"
	// maxAttempts ends the loop of a config that crashes or reboots the node.
	maxAttempts = 3
)

// A Trial changes the configs of groups until it is confirmed or reverted.
type Trial struct {
	ID        string          `json:"id"` // the same when a trial is taken up again after a crash
	Documents []GroupDocument `json:"documents"`
	Timeout   time.Duration   `json:"timeout"`           // for becoming healthy
	Settle    time.Duration   `json:"settle"`            // how long the node must stay healthy
	Expiry    time.Duration   `json:"expiry"`            // when a timer reverts it
	Restore   bool            `json:"restore,omitempty"` // the documents are known to be good: keep them even if the node is unhealthy
	// IsTransaction says that it is a project.Transaction, whose project keeps the timeout itself.
	IsTransaction bool `json:"isTransaction,omitempty"`
	// IsUnchecked has the node refuse each lock-out, unless Agreed has the SHA-256 of its sentence.
	IsUnchecked bool     `json:"unchecked,omitempty"`
	Agreed      []string `json:"agreed,omitempty"`
}

// trialState outlives the process that began a trial, and a reboot.
type trialState struct {
	ID       string   `json:"id"`
	Attempts int      `json:"attempts"`
	Active   bool     `json:"active"`            // the files are written and systemd has been told
	Units    []string `json:"units,omitempty"`   // to watch
	Running  []string `json:"running,omitempty"` // of the units concerned, those that ran before
	Failure  string   `json:"failure,omitempty"`
	Projects []string `json:"projects,omitempty"` // the groups whose Compose services change
	Left     string   `json:"left,omitempty"`     // what their revert has not undone
	Outcome  string   `json:"outcome,omitempty"`  // see project.Verdict

	// FailedChecks are the names of the health checks that failed before the first attempt, and have not passed since.
	FailedChecks []string `json:"failedChecks,omitempty"`

	Cause    errcode.Cause `json:"cause,omitzero"` // of Failure
	Services serviceGate   `json:"services,omitzero"`
}

func (s trialState) failure() error { return s.Cause.Received(s.Failure) }

// inPlace reports whether the trial with this ID has written all its files, and told systemd.
func (s trialState) inPlace(id string, log transaction) bool {
	return s.ID == id && s.Active && log.Touches(groupsFile) && log.Whole()
}

func (n *Node) trialState() (trialState, error) {
	return jsonfile.ReadOptional[trialState](n.path(n.ofTrial(trialFile)))
}

func (n *Node) saveTrial(s trialState) error {
	return jsonfile.Write(n.path(n.ofTrial(trialFile)), s, 0o600)
}

// TryGroups applies the documents and waits until the node is healthy. If it returns nil,
// ConfirmGroups or RevertGroups must follow; otherwise the node is as it was. Calling it
// again with the same ID continues where an interrupted call stopped.
func (n *Node) TryGroups(ctx context.Context, t Trial) error {
	unlimited := ctx
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	began := time.Now()
	var state trialState
	var err error
	poll(ctx, t.Timeout, func() bool { // an operator's own trial may end in time
		err = n.trialLocked(func() (err error) { state, err = n.beginTrial(ctx, t); return err })
		return !errors.Is(err, errOnTrial)
	})
	if err != nil && t.IsTransaction && state.ID == t.ID && state.Failure != "" { // its revert was interrupted, or its report
		return fmt.Errorf("%w; %s", err, cmp.Or(state.Outcome, goesBackByItself))
	}
	if err != nil {
		return err
	}
	projects := n.session(state.Projects)
	if t.IsTransaction {
		err = n.startTransaction(unlimited, t, projects)
	} else {
		err = n.startProjects(ctx, projects, t.Restore)
	}
	if err == nil && len(n.closed(state.Projects)) == 0 { // a transaction has been judged, and no other check gets in
		err = n.awaitHealth(ctx, state, projects, t.Settle)
	}
	projects.Close() // BEFORE a revert
	err = n.blame(t, err)
	if !t.Restore {
		n.keepLastOutput(t, began, err, len(state.Projects) > 0)
	}
	if err == nil {
		return nil
	}
	if t.Restore {
		n.warn(err)
		return nil
	}
	undoErr := n.trialLocked(func() error {
		if now, _ := n.trialState(); now.ID != t.ID {
			return nil // a later trial has reverted this one
		}
		_, undoErr := n.revertGroups(err)
		return undoErr
	})
	return errors.Join(n.withLeft(err, t.ID), undoErr)
}

func (n *Node) beginTrial(ctx context.Context, t Trial) (trialState, error) {
	log := n.trialLog()
	state, err := n.trialState()
	if err != nil {
		return state, err
	}
	open := log.Touches(groupsFile)
	switch {
	case state.inPlace(t.ID, log):
		return state, nil
	case open:
		if _, err := n.revertGroups(nil); err != nil {
			return state, err
		}
	case log.Open():
		return state, errOnTrial
	}
	switch {
	case state.ID != t.ID:
		state = trialState{ID: t.ID}
	case state.Failure != "":
		return state, state.failure()
	case state.Attempts >= maxAttempts:
		return state, fmt.Errorf("the node crashed or rebooted during each of %d attempts", maxAttempts)
	}
	changes, err := n.planGroups(ctx, t.Documents)
	if err != nil {
		return state, err
	}
	if err := n.checkAccess(changes); err != nil && !t.Restore {
		return state, err
	}
	if err := n.checkUnagreed(t, changes); err != nil {
		return state, err
	}
	if !t.Restore {
		if err := n.awaitSecrets(ctx, n.secretNeeds(changes)); err != nil {
			return state, err
		}
	}
	if err := n.prefetch(ctx, changes); err != nil && !t.Restore {
		return state, err
	}
	var sw *unitSwitch
	if t.Restore {
		sw = n.forceSwitch(changes, nil)
	} else if sw, err = n.planGroupSwitch(changes); err != nil {
		return state, err
	}
	before, failedChecks := sw.affected(), state.FailedChecks
	if state.Attempts == 0 { // later, an earlier attempt or a reboot may be the cause
		failedChecks = n.checksFailingBefore(ctx, changes, t.Timeout)
	}
	state = trialState{ID: t.ID, Attempts: state.Attempts + 1, Units: sw.steps.Watched, Running: slices.Clone(sw.Unfinished.Ran), Projects: changedProjects(changes)}
	state.FailedChecks = failedChecks
	for _, u := range before {
		if u.state == "active" {
			state.Running = append(state.Running, u.name)
		}
	}
	state.Services, err = n.prepareServices(ctx, changes, sw.steps, before)
	if err != nil && !t.Restore {
		return state, err
	}
	if err := n.armTrial(state, t.Expiry); err != nil {
		return state, err
	}
	if err := sw.begin(func() error { return n.begin(changes) }); err != nil {
		return state, errors.Join(err, n.stopTimer())
	}
	if err := sw.finish(); err != nil && !t.Restore {
		_, undoErr := n.revertGroups(err)
		return state, errors.Join(err, undoErr)
	}
	state.Active = true
	return state, n.saveTrial(state)
}

// armTrial stores the attempt and THEN sets the timer. A timer without a trial would revert
// whichever config is tried next.
func (n *Node) armTrial(state trialState, expiry time.Duration) error {
	if err := n.saveTrial(state); err != nil {
		return fmt.Errorf("cannot store the trial: %w", err)
	}
	if err := n.stopTimer(); err != nil {
		return err
	}
	return n.startTimer(expiry)
}

// revertGroups undoes the open trial of groups. With a reason, that trial has failed for good.
func (n *Node) revertGroups(reason error) ([]change.Change, error) {
	log := n.trialLog()
	if !log.Touches(groupsFile) {
		n.warn(n.resumeSwitch())
		return nil, nil
	}
	state, err := n.trialState()
	if state.Active {
		n.drainBeforeRevert(state.Services)
	}
	state.Active = false
	if state.Failure == "" && reason != nil {
		state.Failure, state.Cause = reason.Error(), errcode.CauseOf(reason)
	}
	// Neither a damaged record nor a full disk may prevent the revert.
	if err != nil {
		n.logf("warning: cannot read the trial: %v", err)
	}
	if err := n.saveTrial(state); err != nil {
		n.logf("warning: cannot store the trial: %v", err)
	}
	sw := n.beginRevert(state.Running)
	n.keepEdits()
	// The log stays open until systemd has been told, so that the next call repeats that too.
	undone, err := log.Undo()
	if err != nil {
		return undone, err
	}
	n.warn(sw.finish())
	n.revertProjects(state, changedProjects(undone), sw.left)
	if err := log.Commit(); err != nil {
		return undone, err // the timer stays, and tries again
	}
	return undone, n.stopTimer()
}

// ConfirmGroups makes a trial final.
func (n *Node) ConfirmGroups(id string) error {
	err := n.trialLocked(func() error {
		state, err := n.trialState()
		switch {
		case err != nil:
			return err
		case state.ID == id && state.Failure != "":
			return state.failure()
		case !state.inPlace(id, n.trialLog()):
			return errNoTrial
		}
		if err := n.trialLog().Commit(); err != nil {
			return err
		}
		return n.stopTimer()
	})
	if err == nil {
		n.openProjects()
	}
	return err
}

// RevertGroups undoes the trial of groups, if there is one, and returns the digest of each
// group's config that the node then has. A reason makes the trial fail if it is tried again.
func (n *Node) RevertGroups(reason error) (digests map[string]string, err error) {
	err = n.trialLocked(func() error {
		if _, err := n.revertGroups(reason); err != nil {
			return err
		}
		groups, _, err := n.groups()
		digests = map[string]string{}
		for name, g := range groups {
			digests[name] = g.Digest
		}
		return err
	})
	return digests, err
}
