package apps

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has what always holds. It compares what the nodes had before a step and after it with what the operator has seen.

// A result is a step that has been taken.
type result struct {
	step
	events
	outcomes      []outcome
	before, after view
	// working and atExit say on how many nodes each service ran when the commands began, and when they ended.
	working, atExit map[string]int

	// These are from before the step.
	revisions map[string]rollout.Group
	snapshots []snapshot
	jobs      int
}

// hasSucceeded reports whether the step is one command, which has run and returned no error.
func (r result) hasSucceeded() bool {
	return len(r.commands) == 1 && r.outcomes[0].err == nil && !r.commands[0].DryRun
}

// ran returns the commands that were neither refused nor dry runs.
func (r result) ran() (all []command) {
	for at, cmd := range r.commands {
		if !cmd.DryRun && !r.outcomes[at].isRefused {
			all = append(all, cmd)
		}
	}
	return all
}

func (r result) hasRun(verbs ...plan.Verb) bool {
	return slices.ContainsFunc(r.ran(), func(cmd command) bool { return slices.Contains(verbs, cmd.Verb) })
}

// foresaw reports whether the plan of a command that has run had a risk of some kind. An empty subject stands for any.
func (r result) foresaw(subject string, kinds ...plan.Kind) bool {
	for at, seen := range r.outcomes {
		for _, risk := range seen.risks {
			isAbout := subject == "" || risk.Service == subject || risk.Object == subject
			if isAbout && slices.Contains(kinds, risk.Kind) && !r.commands[at].DryRun {
				return true
			}
		}
	}
	return false
}

func (r result) said(text string) bool {
	return slices.ContainsFunc(r.outcomes, func(seen outcome) bool { return strings.Contains(strings.Join(seen.output, "\n"), text) })
}

func (o *operator) require(r result, holds bool, format string, args ...any) {
	o.t.Helper()
	if holds {
		return
	}
	var output []string
	for _, seen := range r.outcomes {
		output = append(append(output, seen.output...), fmt.Sprint("=> ", seen.err))
	}
	o.t.Fatalf("%s\nbefore: %+v\nafter:  %+v\n%s", fmt.Sprintf(format, args...), r.before, r.after, strings.Join(output, "\n"))
}

// check takes whether all nodes have the revision in effect.
func (o *operator) check(r result, isCurrent bool) {
	o.checkQuestions(r)
	if len(r.ran()) == 0 {
		o.require(r, r.effects == 0, "a dry run or a refused command has changed a node")
		require.Equal(o.t, r.revisions, o.histories(), "a dry run or a refused command has stored a revision")
	}
	o.require(r, !r.hadTwoOwners, "db has run on two nodes at once")
	hasPaused := strings.HasPrefix(r.fault, "broken") && r.outcomes[0].err != nil
	o.require(r, isCurrent || hasPaused || strings.HasPrefix(r.fault, "node") || r.hasRun(plan.RemoveNode), "a node does not get the revision in effect")
	o.checkOverrides(r)
	o.checkData(r)
	if isCurrent || r.hasRun(plan.RemoveNode) {
		o.checkRisks(r)
	}
	if isCurrent {
		o.require(r, r.after.Name == "" || r.after.Running["db"] == r.after.Scale["db"] || r.hasRun(plan.RemoveNode), "db does not have one owner")
		o.checkExit(r)
	}
}

func (o *operator) checkQuestions(r result) {
	for at, cmd := range r.commands {
		seen := r.outcomes[at]
		shown := slices.DeleteFunc(slices.Clone(seen.output), func(line string) bool { return !strings.HasPrefix(line, "risk: ") })
		isAroundPair := cmd.Verb == plan.Rotate && len(r.commands) > 1 // its risks have been read a moment earlier
		risks := plan.Plan{Risks: seen.risks}.OfClass(plan.ClassRisk)
		o.require(r, seen.isRefused || len(shown) == len(risks) || isAroundPair, "not all risks were shown")
		o.require(r, !seen.wasAsked || cmd.answer == "yes" || seen.isRefused, "the answer was no")
		if cmd.isNodectl || cmd.Yes || cmd.DryRun || seen.isRefused {
			continue
		}
		alwaysAsks := slices.Contains([]plan.Verb{plan.Deploy, plan.Rollback, plan.Restore, plan.Undo, plan.Remove}, cmd.Verb)
		o.require(r, seen.wasAsked || cmd.answer == "" || !alwaysAsks, "the person was not asked")
		losesData := slices.Contains([]plan.Verb{plan.Restore, plan.Undo, plan.Remove}, cmd.Verb) && r.before.Name != "" && len(r.commands) == 1
		o.require(r, seen.wasAsked || !losesData, "a script without --yes was not refused")
	}
}

// checkOverrides reads the consents in the revisions that the step has stored.
func (o *operator) checkOverrides(r result) {
	mayEmpty := slices.ContainsFunc(r.ran(), func(cmd command) bool { return len(cmd.Overrides.EmptyVolumes) > 0 })
	for name, group := range o.histories() {
		for _, revision := range group.Revisions {
			if revision.Number <= r.revisions[name].Latest().Number || revision.Digest == "" {
				continue
			}
			text, err := keys.Document(name, revision.Digest).Get(o.t.Context(), o.store)
			require.NoError(o.t, err)
			m, err := project.ParseManifest(text)
			require.NoError(o.t, err)
			for _, e := range m.Services {
				stored := e.Consent
				allowed := project.Consent{Revision: stored.Revision, EmptyVolumes: stored.EmptyVolumes && mayEmpty, Arriving: stored.Arriving && (r.hasRun(plan.Move, plan.Restore, plan.Undo) || r.foresaw("db", plan.DataConverted))}
				if r.hasRun(plan.Rename) {
					allowed.Adopt = stored.Adopt
				}
				o.require(r, stored == allowed, "revision %d has the overrides %+v for %s", revision.Number, stored, e.Name)
			}
		}
	}
}

func (o *operator) checkData(r result) {
	lost := missing(slices.Concat(r.before.Rows, r.written), r.after.Rows)
	switch isGivenUp := slices.ContainsFunc(r.ran(), func(cmd command) bool { return len(cmd.Overrides.EmptyVolumes) > 0 }); {
	case r.hasRun(plan.RemoveNode):
		o.require(r, len(lost) == 0 || r.before.Owner == "" || r.foresaw("db", plan.DataStranded), "the rows %v are stranded without a word", lost)
	case r.after.Owner == "": // they stay on their node, and are looked for when db is back
	case r.before.Owner == "" && isGivenUp:
	default:
		o.require(r, len(lost) == 0 || r.foresaw("db", plan.DataReplaced, plan.DataGivenUp, plan.DataOlder, plan.DataMissing), "the rows %v are lost without a word", lost)
		o.require(r, len(lost) == 0 || isGivenUp || r.hasRun(plan.Restore, plan.Undo), "the rows %v are lost without an override", lost)
	}
	isTransaction := r.said("if that fails, the old version comes back with its data")
	for _, name := range r.irreversible {
		o.require(r, isTransaction || r.foresaw(name, plan.Irreversible), "service %s has taken a step that cannot be undone without a word", name)
	}
	// Of two commands at once, one may end the backups before the other needs them.
	mayHaveNone := r.before.SavedTo == "" || len(r.commands) > 1 && r.foresaw("db", plan.BackupsEnd)
	isExempt := slices.ContainsFunc(r.ran(), func(cmd command) bool {
		return cmd.NoBackup || len(cmd.Overrides.EmptyVolumes) > 0 || cmd.Verb == plan.Restore || cmd.Verb == plan.Undo
	})
	unsaved := missing(r.unsaved, r.written)
	o.require(r, len(unsaved) == 0 || isExempt || mayHaveNone, "no snapshot had the rows %v before a step that cannot be undone", unsaved)

	exposed := missing(r.exposed, r.written)
	isReplaced := r.hasRun(plan.Restore, plan.Undo) || r.foresaw("db", plan.DataGivenUp)
	o.require(r, len(exposed) == 0 || r.said("without a backup") || isReplaced || mayHaveNone, "a new image has started on the rows %v without a backup or a word", exposed)
	needsNoStop := r.before.Repository == "" && len(r.commands) == 1 && r.hasRun(plan.Deploy)
	o.require(r, len(exposed) == 0 || !needsNoStop || isExempt, "the cluster's backups did not have the rows %v when a new image started", exposed)
}

func (o *operator) checkRisks(r result) {
	before, after := r.before, r.after
	for _, change := range []struct {
		what              string
		isSo, wasForeseen bool
	}{
		{"the application is gone", before.Name != "" && after.Name == "" && !r.hasRun(plan.RemoveNode), r.foresaw("", plan.ApplicationRemoved)},
		{"a domain is gone", before.Domain != "" && after.Domain != before.Domain, r.foresaw(before.Domain, plan.DomainGoes)},
		{"a port has opened", after.openPort() != "" && after.openPort() != before.openPort(), r.foresaw(after.Port+"/tcp", plan.PortOpens, plan.PortExposedAgain)},
		{
			"a variable has gone back", before.Name != "" && after.Password != before.Password && slices.Contains(o.passwords, after.Password),
			r.foresaw("PASSWORD", plan.VariableGoesBack),
		},
		{"the backups have ended", before.HasSchedule && !after.HasSchedule, r.foresaw("db", plan.BackupsEnd, plan.BackupsSuspended)},
		{
			"the backups go elsewhere", before.HasSchedule && after.HasSchedule && after.SavedTo != before.SavedTo && after.Name == before.Name,
			r.foresaw("db", plan.BackupsElsewhere, plan.BackupsEnd),
		},
	} {
		o.require(r, !change.isSo || change.wasForeseen, "%s, and the plan did not say so", change.what)
	}
	for name := range before.Running {
		wasForeseen := r.foresaw(name, plan.Downtime, plan.ServiceStopped) || r.foresaw("", plan.ApplicationRemoved)
		o.require(r, !r.interrupted[name] || wasForeseen || strings.HasPrefix(r.fault, "node"), "service %s was down, and the plan did not say so", name)
	}
}

// openPort returns the port that web publishes while it is meant to run.
func (v view) openPort() string {
	if v.Scale["web"] == 0 {
		return ""
	}
	return v.Port
}

// checkExit compares the error of a command with the application. Of two commands at once, either may undo the other's work.
func (o *operator) checkExit(r result) {
	if len(r.commands) > 1 || len(r.ran()) == 0 {
		return
	}
	cmd, err := r.commands[0], r.outcomes[0].err
	if err != nil {
		o.require(r, r.fault != "", "the command has failed without a cause")
		isReverted := r.after.file == r.before.file && r.after.Owner == r.before.Owner && len(missing(r.before.Rows, r.after.Rows)) == 0
		mayHaveRun := strings.HasPrefix(r.fault, "node") || r.fault == "web fails its check" || r.before.Name == ""
		o.require(r, isReverted || mayHaveRun, "the command has failed, and the application is not as it was")
		return
	}
	// The other services may need one that was stopped on purpose, so they are not expected to work.
	hasStoppedOne := cmd.Verb == plan.Stop || cmd.Verb == plan.Scale && r.after.Scale["web"] == 0
	if cmd.Verb == plan.Rotate && r.before.Scale["web"] == 0 { // no container has the secret, so the command is not about this application
		return
	}
	for name := range r.working {
		isSick := name == "web" && r.fault == "web fails its check"
		isJudged := r.after.Scale[name] > 0 && !hasStoppedOne
		o.require(r, !isJudged || r.atExit[name] > 0 && !isSick, "the command has succeeded, and service %s no longer works", name)
	}
	o.require(r, o.isDone(r, cmd), "the command has succeeded, and the application is not as it should be")
}

func (o *operator) isDone(r result, cmd command) bool {
	after, named := r.after, cmd.Services
	if len(named) == 0 {
		named = []string{"db", "web"}
	}
	switch cmd.Verb {
	case plan.Deploy:
		return after.file == *cmd.file && after.Running["db"] == 1 && after.Running["web"] > 0
	case plan.Rename:
		return after.Name == cmd.NewName
	case plan.Restore:
		return slices.Equal(after.Rows, o.chosenRows(r, cmd)) && (cmd.Node == "" || after.Owner == cmd.Node)
	case plan.Undo:
		if cmd.Revision != 0 {
			rows, isKnown := o.displaced[fmt.Sprint(cmd.Application, "/", cmd.Revision)]
			return !isKnown || slices.Equal(after.Rows, rows)
		}
		return o.beforeRestore == nil || slices.Equal(after.Rows, o.beforeRestore)
	case plan.Move:
		return after.Owner == cmd.Node
	case plan.Stop:
		return !slices.ContainsFunc(named, func(name string) bool { return after.Running[name] > 0 })
	case plan.Start:
		return !slices.ContainsFunc(named, func(name string) bool { return after.Running[name] == 0 })
	case plan.Restart:
		return !slices.ContainsFunc(named, func(name string) bool { return r.working[name] > 0 && !r.interrupted[name] })
	case plan.Scale:
		return after.Scale["web"] == cmd.Replicas["web"]
	case plan.Remove:
		return after.Name == ""
	case plan.BackUp:
		return len(o.snapshots) > len(r.snapshots) && slices.Equal(o.snapshots[len(o.snapshots)-1].data.Rows, after.Rows)
	case plan.RunJob:
		return o.jobs == r.jobs+1
	}
	return true
}

// chosenRows returns those of the snapshot that a restore names, or of the application's latest in its repository.
func (o *operator) chosenRows(r result, cmd command) (rows []int) {
	declared := r.before.Repository
	if cmd.file != nil {
		declared = cmd.file.Repository
	}
	for _, s := range r.snapshots {
		isLatest := cmd.Restore.Snapshot == "" && s.repository == o.repositoryOf(s.Group, declared) // also under a former name
		if isLatest || s.ID[:8] == cmd.Restore.Snapshot {
			rows = s.data.Rows
		}
	}
	return rows
}
