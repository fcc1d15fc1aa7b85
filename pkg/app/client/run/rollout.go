package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const (
	// storePatience is how long a command follows a rollout of which it sees nothing: the store is away, or nobody coordinates.
	storePatience = 10 * time.Minute
	// stallPatience is longer than any turn of another group that a rollout may wait for.
	stallPatience = rollout.MaxTimeout + 5*time.Minute
	// quietStart is how long a recovery says nothing of an application's containers, because it starts many applications.
	quietStart = 15 * time.Second
	// storeAttempts is how often a command tries to store a revision while other groups change.
	storeAttempts = 10
	// briefOutput is how many lines of its containers' output a brief command prints after a failure.
	briefOutput = 10
)

// rollOut stores the wanted revision, and follows it to its end. It tries the repositories of the backups meanwhile.
func (j job) rollOut(ctx context.Context) error {
	r, isNew, err := j.store(ctx)
	if err != nil {
		return j.undoRename(ctx, err)
	}
	j.TryRepositories(ctx, j.name, r)
	if err := j.conclude(ctx, r, isNew); err != nil {
		return j.undoRename(ctx, err)
	}
	j.CheckBackups(ctx, j.name, r)
	return nil
}

// conclude follows a revision that has been stored, and has the nodes repair what it leaves: also after a revert.
func (j job) conclude(ctx context.Context, r rollout.Revision, isNew bool) error {
	hasOtherOptions := !isNew && !r.HasOptionsOf(j.groups().Groups[j.name].Latest())
	switch {
	case isNew:
		j.sayf("%s: stored revision %d", j.name, r.Number)
	case hasOtherOptions:
		j.sayf("%s: changed the options of revision %d: %v; timeout %v; settle %v", j.name, r.Number, r.Strategy, r.Timeout, r.Settle)
		j.awaitOptions(ctx, r)
	default:
		j.sayf("%s: unchanged at revision %d", j.name, r.Number)
	}
	if !isNew && len(r.Services) == 0 { // the judge reports on an application
		j.WarnOfNodes(ctx, j.name)
	}
	if j.Intent.NoWait {
		j.awaitBeginning(ctx, j.name, r)
		return nil
	}
	stopProgress := j.showProgress(ctx)
	defer stopProgress()
	stopWait := j.showWait(ctx)
	result, last, failure := j.follow(ctx, j.name, r.Number, !isNew)
	stopWait()
	if failure == nil && r.Digest == "" {
		j.removeImages(ctx, j.name)
	}
	if failure == nil && j.plan.Transaction.Node != "" { // its turn has had no settle time, which would have been downtime
		if line := appstatus.DescribeSettling(r); line != "" {
			j.sayf("%s: is open; %s", j.name, line)
		}
		clock.Sleep(ctx, r.Settle)
		last = nil // which is old by now
	}
	if failure == nil {
		if isNew { // the nodes have just started it, so the last look need not wait for a repair
			go stopProgress()
		}
		err := j.repairAfterRollout(ctx, last)
		stopProgress() // whose last lines come before the result
		if result != "" {
			j.Say(result)
		}
		return err
	}
	status, _ := statusOf(ctx, j.Status.Store, j.name) // the failure is what counts
	if !status.Target.Is(r) || status.Failure == nil || len(r.Services) == 0 {
		return failure
	}
	return j.endFailure(ctx, status, failure)
}

// endFailure has the nodes repair what a revert leaves, and adds to a failure what has become of the data.
func (j job) endFailure(ctx context.Context, status rollout.Status, failure error) error {
	way := strings.TrimPrefix(wayBackToData(j.Change), "; ")
	switch {
	case way == "", j.WayBack != "":
	case status.IsTransaction: // its node says what has become of the data
		way = ""
	case status.Phase == rollout.Reverted: // the data may be untouched, and the restore loses writes
		way = "only if the application now shows errors: " + way
	}
	last := ""
	if failed, isOfNode := errors.AsType[rolloutError](failure); isOfNode && j.hasEnding() {
		failure, last = failed.summary, "\n"+j.ending(status, failed.postMortem, way).String()
	} else if way != "" {
		failure = fmt.Errorf("%w; %s", failure, way)
	}
	if status.Phase == rollout.Reverted {
		if err := j.Repair(ctx, j.name); err != nil {
			failure = fmt.Errorf("%w; after the revert, %w", failure, err)
		}
	}
	return fmt.Errorf("%w%s", failure, last)
}

// awaitBeginning returns when the coordinator has taken a revision up. Until then, a status would show the previous one.
func (r Runner) awaitBeginning(ctx context.Context, name string, revision rollout.Revision) {
	brief, begun := context.WithTimeout(ctx, 15*time.Second)
	defer begun()
	_, _ = records.Wait(brief, r.Status.Store, name, revision.Number, func(rollout.Status) { begun() }, func(error) {}) // the caller goes on in any case
}

// awaitOptions returns when the coordinator has taken other options up. Until then, a node that is released would count as held back.
func (j job) awaitOptions(ctx context.Context, revision rollout.Revision) {
	brief, taken := context.WithTimeout(ctx, 15*time.Second)
	defer taken()
	m, err := records.Load(brief, j.Status.Store, false)
	if err != nil { // the caller goes on in any case
		return
	}
	_ = mirror.Keep(brief, j.Status.Store, m.Copy, func() error { // likewise
		target := m.Rollouts[j.name].Target
		if target.Number > revision.Number || target.HasOptionsOf(revision) {
			taken()
		}
		return nil
	})
}

// StoreTogether stores the configs that can only change together, and returns when their rollouts have begun.
func (r Runner) StoreTogether(ctx context.Context, drafts []catalog.Draft) (err error) {
	for range storeAttempts {
		for _, d := range drafts {
			if err := r.groups().Reload(ctx, d); err != nil {
				return err
			}
		}
		err = r.Writer.SetTogether(ctx, r.groups(), drafts, r.Author)
		if !errors.Is(err, catalog.ErrStale) {
			break
		}
	}
	if err != nil {
		return err
	}
	for _, d := range drafts {
		r.sayf("%s: stored revision %d", d.Group, d.Number)
		r.awaitBeginning(ctx, d.Group, d.Revision)
	}
	return nil
}

// showProgress lets appctl say what the services do, until stop is called. Each call of stop waits for the last line.
func (j job) showProgress(ctx context.Context) (stop func()) {
	if j.Intent.Words.OfNodectl || j.name == project.ProxyGroup && j.Intent.Verb == plan.Deploy {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	status := j.statusFor(j.name).At(appstatus.Public)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		if j.Intent.Saved != nil && !clock.Sleep(ctx, quietStart) {
			return
		}
		status.Follow(ctx, j.name, j.isStaged(), func(line string) { j.Say("  " + line) }, func(line string) { j.sayDetail("  " + line) })
	})
	return func() {
		cancel()
		watcher.Wait()
	}
}

// statusOf asks a quorum. A group that does not exist has the zero value.
func statusOf(ctx context.Context, store clientv3.KV, name string) (rollout.Status, error) {
	all, err := records.ListCurrent(ctx, store)
	return lists.First(all, func(s rollout.Status) bool { return s.Name == name }), err
}

// MarkApplied records the commit of the groups that an apply leaves as they are.
func (r Runner) MarkApplied(ctx context.Context, c *catalog.Catalog, unchanged []catalog.Draft) error {
	return r.Writer.MarkApplied(ctx, c, unchanged)
}

// AwaitRollout is records.Wait with bounds.
func (r Runner) AwaitRollout(ctx context.Context, name string, revision int, changed func(rollout.Status), lost func(error)) (rollout.Status, error) {
	status, _, err := r.awaitRollout(ctx, name, revision, changed, lost)
	return status, err
}

func (r Runner) awaitRollout(ctx context.Context, name string, revision int, changed func(rollout.Status), lost func(error)) (rollout.Status, *records.Cache, error) {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	limit := time.AfterFunc(storePatience, func() {
		giveUp(fmt.Errorf("%s: revision %d is stored, but its rollout makes no visible progress; check 'nodectl nodes', and follow it again with 'nodectl group status %[1]s --wait'", name, revision))
	})
	defer limit.Stop()
	var last *rollout.Status // nil while the store is away
	return records.WaitWithCache(ctx, r.Status.Store, name, revision, func(s rollout.Status) {
		if last == nil || !slices.Equal(last.Members, s.Members) || last.IsTransaction != s.IsTransaction {
			patience := stallPatience + s.Target.Strategy.Soak
			if s.IsTransaction && s.Live() > 0 {
				patience += project.LongestTransaction
			}
			limit.Reset(patience)
		}
		last = &s
		changed(s)
		if s.IsStopped() && r.StopsAtPause {
			giveUp(fmt.Errorf("%s: %s", name, s.Summary()))
		}
	}, func(err error) {
		if last != nil {
			limit.Reset(storePatience)
		}
		last = nil
		lost(err)
	})
}

// Follow prints what each node does, and fails unless the revision reaches all that are online, and at least one.
func (r Runner) Follow(ctx context.Context, name string, revision int) error {
	result, _, err := r.follow(ctx, name, revision, false)
	if err == nil {
		r.Say(result)
	}
	return err
}

// follow returns the line with the result, and the cluster as of that result.
// appctl says nothing of an unchanged revision that all its nodes have, nor of the usual steps of an only node.
func (r Runner) follow(ctx context.Context, name string, revision int, isUnchanged bool) (result string, last *records.Cache, err error) {
	printed, halted := map[string]string{}, false
	var summary digest
	isBrief := !r.Status.Words.OfNodectl
	isSilent := isBrief && isUnchanged
	wasLive := false // a config that restarts noded may end its turn before the node is up again
	status, last, err := r.awaitRollout(ctx, name, revision, func(s rollout.Status) {
		wasLive = wasLive || s.Live() > 0
		if s.Failure != nil && !halted {
			halted = true
			r.sayf("%s: halted, because %s failed: %s", name, s.Failure.Node, s.Failure.Reason)
		}
		for _, line := range summary.news(s) {
			r.sayf("  %s", line)
		}
		if len(s.Members) > maxListed {
			return
		}
		for _, m := range s.Members {
			line := describeMember(m)
			mayBeRetried := m.Standing == rollout.Failed && s.Phase == rollout.Rolling && s.Budget == 0
			isDone, isBusy := m.Standing == rollout.Current && !m.Down, m.Standing == rollout.Applying && m.Selected && !m.Down
			isSilent = isSilent && isDone
			isPlain := isSilent || isBrief && len(s.Members) == 1 && (isDone || isBusy)
			if m.Standing != rollout.Waiting && printed[m.Node] != line && !mayBeRetried && !isPlain {
				printed[m.Node] = line
				r.sayf("  %s: %s", m.Node, line)
			}
		}
	}, func(err error) { r.warnf("%v; still waiting", err) })
	switch {
	case err != nil:
		return "", nil, err
	case status.Target.Number != revision:
		return "", nil, fmt.Errorf("%s: revision %d was superseded by revision %d", name, revision, status.Target.Number)
	}
	var found postMortem
	if failed := status.With(rollout.Failed); status.Failure != nil {
		found = r.printLastOutput(ctx, status, status.Failure.Node)
	} else if len(failed) > 0 {
		found = r.printLastOutput(ctx, status, failed[0])
	}
	if status.HasFailed() {
		return "", nil, rolloutError{errcode.Of(status.Failure.Err()).Mark(errors.New(name + ": " + status.Summary())), found}
	}
	isCompose := len(status.Target.Services) > 0 // each of whose services needs a node
	if current, _ := status.Count(); current == 0 || !wasLive || isCompose {
		if err := reachedNoNode(status); err != nil {
			return "", nil, err
		}
	}
	if isSilent {
		return "", last, nil
	}
	return name + ": " + status.Summary(), last, nil
}

// printLastOutput asks the node that has failed. The reason in the store is too public for what a container has printed.
func (r Runner) printLastOutput(ctx context.Context, s rollout.Status, node string) (found postMortem) {
	entry, _, err := registry.Get(ctx, r.Status.Store, node)
	isDown := slices.ContainsFunc(s.Members, func(m rollout.Member) bool { return m.Node == node && m.Down })
	if err != nil || isDown {
		return found
	}
	request := nodeapi.GroupWith[project.Outline]{Name: s.Name, Body: project.Outline{Output: true, Document: s.Target.Digest}}
	outputs, _ := nodeapi.Foresee.AskOne(ctx, r.Status.Nodes, entry, nodeapi.ForeseeTimeout, request) // the failure is reported without them too
	services := len(lists.Filter(outputs, func(reply project.OutlineReply) bool { return reply.Output != nil }))
	for _, reply := range outputs {
		found.outcome = cmp.Or(found.outcome, reply.Outcome)
		output := reply.Output
		if output == nil {
			continue
		}
		lines := slices.Compact(slices.Collect(strings.Lines(output.Text))) // each restart may have said the same
		if left := len(lines) - max(briefOutput/services, 2); left > 1 && r.isBrief {
			lines = slices.Replace(lines, 0, left, fmt.Sprintf("(%d earlier lines; --verbose prints them)", left))
		}
		for _, line := range lines {
			r.sayf("  %s/%s | %s", node, output.Service, strings.TrimRight(line, "\r\n"))
		}
		found.output = *output
		found.advice = cmp.Or(found.advice, r.adviseOnOutput(ctx, s, *output))
	}
	return found
}

func (r Runner) adviseOnOutput(ctx context.Context, s rollout.Status, output project.Output) string {
	if r.Reader.NeedCatalog(ctx) != nil { // the failure is reported without advice too
		return ""
	}
	for _, service := range r.groups().ServicesAt(ctx, s.Name, s.Target) {
		if service.Name == output.Service {
			return plan.WayToSecret(service, output.Text)
		}
	}
	return ""
}

func describeMember(m rollout.Member) string {
	held := cmp.Or(map[int]string{0: "none", -1: "outdated"}[m.Revision], strconv.Itoa(m.Revision))
	switch m.Standing {
	case rollout.Current:
		if m.Down {
			return "has revision " + held + ", and is down"
		}
		return cmp.Or(m.Reason, "has revision "+held)
	case rollout.HeldBack:
		return "held back"
	case rollout.Applying:
		if !m.Selected {
			return "removing"
		}
	case rollout.Failed:
		return "failed: " + m.Reason
	case rollout.Offline:
		return "offline; it catches up when it returns"
	}
	if m.Down {
		return string(m.Standing) + ",down"
	}
	return string(m.Standing)
}

// reachedNoNode returns the error of a revision that runs nowhere.
func reachedNoNode(s rollout.Status) error {
	switch {
	case s.Problem == "":
		return nil
	case s.Phase == rollout.Orphaned:
		return fmt.Errorf("%s: %s", s.Name, s.Problem)
	}
	return fmt.Errorf("%s: %s; revision %d stays stored, and a node gets it when it returns or matches", s.Name, s.Problem, s.Target.Number)
}

// HasEnded reports whether the latest revision of a group had been rolled out when the groups were read.
func HasEnded(groups *catalog.Catalog, name string) bool {
	s := groups.State().Status(name)
	return s.Target.Is(groups.Groups[name].Latest()) && s.Settled() && s.Problem == "" && !s.HasFailed()
}

// Resume follows the latest revision of a group unless that has ended, and then has the nodes start what does not run.
func (r Runner) Resume(ctx context.Context, name string) error {
	if err := r.Reader.NeedCatalog(ctx); err != nil {
		return err
	}
	if HasEnded(r.groups(), name) {
		return r.repair(ctx, name, rollout.MaxTimeout, r.groups().Cache)
	}
	if err := r.Follow(ctx, name, r.groups().Groups[name].Latest().Number); err != nil {
		return err
	}
	return r.Repair(ctx, name)
}
