package appstatus

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/span"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// pausePerService keeps the looks a fixed part of a deploy's work, although each one inspects all containers.
const pausePerService = 50 * time.Millisecond

// Follow says what each service of an application does whenever that changes, until ctx ends. It tells sayStep of the
// steps that every rollout has, and say of a wait.
func (r *Reader) Follow(ctx context.Context, name string, replacesData bool, say, sayStep func(line string)) {
	said := map[string]string{}
	finished := map[string]time.Time{} // the last run that is known to have completed
	waiting := waits{}
	services, nodes := 0, r.expected
	hasSettled := false // some node has begun its settle time
	look := func(ctx context.Context, isSilent bool) {
		early := r.inquire(ctx, name, nodes)
		defer early.cancel()
		all, _, _ := r.readStore(ctx, name) // the caller follows the rollout, and reports its failures
		for _, f := range all {
			services, nodes = len(f.Goal().Services), f.liveNodes()
			for node, vitals := range completeOnes(&f, "vitals", r.vitals(ctx, early, nodes, nodeapi.VitalsQuery{Group: f.Name})) {
				hasNews := false
				for _, v := range vitals {
					subject, progress := node+"/"+v.Service, f.describeProgress(node, v)
					isNews := said[subject] != progress && progress != ""
					if v.State == project.Completed { // which it also is by an earlier deploy's run
						isNews = v.Finished.After(finished[subject])
					}
					if v.Running == 0 && v.Problem != "" && !v.Finished.IsZero() && v.Finished.Equal(finished[subject]) {
						isNews = false // it was stopped earlier, and waits for its start
					}
					if v.State == project.Completed || isSilent {
						finished[subject] = v.Finished
					}
					if isNews && !isSilent && !v.IsWaiting() {
						sayStep(subject + ": " + progress)
						hasNews = true
					}
					said[subject] = progress
					if waiting.isDue(subject, v, f.Now) {
						say(subject + ": " + f.describeWait(v, r.Words, replacesData))
					}
				}
				if line := DescribeSettling(f.Target); line != "" && hasNews && !hasSettled && f.isSettling(vitals) {
					say(node + ": " + line)
					hasSettled = true
				}
			}
		}
	}
	for look(ctx, true); ctx.Err() == nil; look(ctx, false) {
		clock.Sleep(ctx, max(time.Second, time.Duration(services)*pausePerService))
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), storeTimeout)
	defer cancel()
	look(last, false)
}

// DescribeSettling returns the line of progress for a revision's settle time, or "" if that is too short to wonder about.
func DescribeSettling(r rollout.Revision) string {
	if r.Settle < 3*time.Second {
		return ""
	}
	return "checking for " + span.Format(r.Settle) + " that the services keep working"
}

// isSettling takes the vitals of one node. A transaction has its settle time after its rollout.
func (f facts) isSettling(vitals []project.Vitals) bool {
	isUnready := func(v project.Vitals) bool { return v.Problem != "" || v.Running > v.Wanted }
	return f.Phase == rollout.Rolling && !f.IsTransaction && !slices.ContainsFunc(vitals, isUnready)
}

// describeProgress returns "" for a service that has no container just now, although the revision does not stop it.
func (f facts) describeProgress(node string, v project.Vitals) string {
	switch {
	case v.State == project.Starting, v.Problem != "" && len(v.Containers) < v.Wanted, v.Problem == project.NotStarted:
		return judge.Starting
	case v.Wanted == 0 && v.Running > 0:
		return "stopping"
	case v.Problem != "":
		return v.Problem
	case v.Running > v.Wanted:
		return "handing over"
	case v.State == project.Stopped && !slices.Contains(f.Goal().Stopped, v.Service):
		if slices.Contains(f.Placed[v.Service], node) {
			return ""
		}
		return "no longer runs on this node"
	case v.State == project.Stopped && f.Name == project.ProxyGroup:
		return "idle; the proxy runs only while an application has a domain"
	case v.Running == 0:
		return string(v.State)
	}
	return fmt.Sprintf("running %d/%d since %s", v.Running, v.Wanted, v.Started.Local().Format(time.TimeOnly))
}
