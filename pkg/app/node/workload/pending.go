package workload

import (
	"os"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A pendingDeploy is a deploy on trial, as it concerns the vitals of one service.
type pendingDeploy struct {
	began          time.Time // zero if there is none
	changesService bool
	isClosed       bool // by a transaction, whose revert begins after its stops
}

// trialStart is zero unless a group is on trial.
func (n Node) trialStart(group string) time.Time {
	info, err := os.Stat(n.Root.Path(project.AssignmentPath(group)))
	if err != nil || !slices.Contains(projectdir.GroupsOnTrial(string(n.Root)), group) {
		return time.Time{}
	}
	return info.ModTime()
}

// compare is Want.Compare, except that a container which the trial has stopped has not failed,
// and a migration which it has yet to start has not completed.
func (t pendingDeploy) compare(w condition.Want, facts condition.Facts) []condition.Finding {
	findings := w.Compare(facts)
	if t.began.IsZero() || w.IsHalted {
		return findings
	}
	waits := condition.Finding{Kind: condition.Pending, Problem: project.WaitsForDeploy}
	owesRun := w.Once && t.changesService
	for _, c := range facts.Containers {
		if !w.Owns(c) {
			continue
		}
		isOld := parseTime(c.State.StartedAt).Before(t.began)
		owesRun = owesRun && isOld
		hasJustExited := condition.Of(c.State) == condition.Exited && (t.isClosed || parseTime(c.State.FinishedAt).After(t.began))
		isReplaced := isOld && t.changesService
		if hasJustExited && (isReplaced || w.WasStopped(c)) {
			findings = slices.DeleteFunc(findings, func(f condition.Finding) bool { return f.Container == strings.TrimPrefix(c.Name, "/") })
			findings = append(findings, waits)
		}
	}
	if owesRun {
		findings = append(findings, waits)
	}
	return findings
}
