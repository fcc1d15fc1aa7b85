//go:build !client

package provision

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// This file is the part of a trial that concerns Compose projects. A config only says which
// services a node runs; a process that links Compose makes the containers follow.

// restoreTimeout lets many services drain and stop one after the other. It may outlast the turn: a
// late report is better than a project that is half reverted.
const restoreTimeout = 15 * time.Minute

// goesBackByItself is the outcome of a transaction whose end nobody has waited for.
const goesBackByItself = "the node brings the old version back with its data by itself, and 'appctl status' says whether it has"

// changedProjects returns the groups whose services the changes assign anew.
func changedProjects(changes []change.Change) (groups []string) {
	for _, c := range changes {
		if group, isAssignment := project.GroupOf(c.Path); isAssignment {
			groups = append(groups, group)
		}
	}
	return groups
}

func (n *Node) session(groups []string) *helpercall.Session {
	return &helpercall.Session{Root: n.Root, Groups: groups, Log: n.Log}
}

// runIn starts no helper for a session without groups.
func runIn(ctx context.Context, projects *helpercall.Session, verb project.Verb) (project.Verdict, error) {
	if len(projects.Groups) == 0 {
		return project.Verdict{}, nil
	}
	v, err := projects.Run(ctx, verb)
	return v, cmp.Or(err, v.Err())
}

func (n *Node) runProjects(ctx context.Context, verb project.Verb, groups []string) (project.Verdict, error) {
	projects := n.session(groups)
	defer projects.Close()
	return runIn(ctx, projects, verb)
}

// startProjects runs without the lock, so that a revert can interrupt it.
func (n *Node) startProjects(ctx context.Context, projects *helpercall.Session, knownGood bool) error {
	verb := project.Try
	if knownGood {
		verb = project.Restore
	}
	_, err := runIn(ctx, projects, verb)
	if err != nil && knownGood {
		n.retryProjects()
	}
	return err
}

// retryProjects hands a restore that has failed to the unit of the boot, which tries until it succeeds.
func (n *Node) retryProjects() {
	n.warn(n.Run("systemctl", "--no-block", "restart", "corebox-compose.service"))
}

// restoreProjects follows a revert, which nothing may prevent. It returns what is not as it was before the trial, or "", and the
// outcome of a transaction.
func (n *Node) restoreProjects(groups []string) (left, outcome string) {
	ctx, cancel := context.WithTimeout(context.Background(), restoreTimeout)
	defer cancel()
	v, err := n.runProjects(ctx, project.Restore, groups)
	if err != nil {
		n.warn(err)
		isClosed := len(n.closed(groups)) > 0
		n.retryProjects()
		if isClosed { // the report stays in the store when the node has long succeeded
			return "", fmt.Sprintf("the first attempt to go back has failed (%v); %s", err, goesBackByItself)
		}
		v.Notes = append(v.Notes, err.Error())
	}
	return strings.Join(v.Notes, "; "), v.Outcome
}

// revertProjects stores what is left with the trial, because another process may report its failure.
func (n *Node) revertProjects(state trialState, groups, left []string) {
	state.Left, state.Outcome = n.restoreProjects(groups)
	if state.Left != "" {
		left = append(left, state.Left)
	}
	state.Left = strings.Join(left, "; ")
	if state.Left == "" && state.Outcome == "" {
		return
	}
	if err := n.saveTrial(state); err != nil {
		n.logf("warning: cannot store the trial: %v", err)
	}
}

// withLeft adds to the failure of a trial what its revert has not undone.
func (n *Node) withLeft(failure error, id string) error {
	state, _ := n.trialState() // the revert has logged that
	if state.ID == id && state.Outcome != "" {
		failure = fmt.Errorf("%w; %s", failure, state.Outcome)
	}
	if state.ID != id || state.Left == "" {
		return failure
	}
	return fmt.Errorf("%w; not everything was reverted: %s", failure, state.Left)
}

// judgeServices returns the first reason not to keep the trial's config, among the registered services and the templates.
func (n *Node) judgeServices(state trialState, now []drainer.Result) error {
	state.Services.worked = workedPorts(n.Root, now)
	for _, r := range now {
		if r.Container && r.Problem != "" && !n.mayHaveStarted(state, r) {
			state.Services.untouched = append(state.Services.untouched, r.ID)
		}
	}
	if err := state.Services.judge(n.withoutOtherProjects(state.Services, now)); err != nil {
		return err
	}
	return n.noteUnusedPorts(state, now)
}

// mayHaveStarted reports whether a trial can have started the container of a service.
func (n *Node) mayHaveStarted(state trialState, r drainer.Result) bool {
	switch {
	case r.Group == "", r.Lock != "":
		return len(state.Services.Units) > 0 || slices.Contains(state.Projects, r.Group)
	case !slices.Contains(state.Projects, r.Group):
		return false
	}
	a, _ := projectdir.Local{Root: n.Root, Group: r.Group}.Assignment() // in doubt, it has
	return !slices.ContainsFunc(a.Services, func(s project.Assigned) bool { return s.Name == r.Port.Service && !s.Changed })
}

// noteUnusedPorts keeps the new ports that a trial accepts without a listener from being problems of the node. A port
// that has lost its listener stays one.
func (n *Node) noteUnusedPorts(state trialState, now []drainer.Result) error {
	for _, group := range state.Projects {
		l := projectdir.Local{Root: n.Root, Group: group}
		unused := state.Services.unusedPorts(group, l.UnusedPorts(), now)
		if err := l.SetUnusedPorts(unused); err != nil {
			return err
		}
	}
	return nil
}
