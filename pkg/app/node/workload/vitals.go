package workload

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/census"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Vitals returns what the services of a group do on the node, without their usage.
func (n Node) Vitals(ctx context.Context, group string) (all []project.Vitals, err error) {
	l := projectdir.Local{Root: string(n.Root), Group: group}
	a, err := l.Assignment()
	if err != nil || len(a.Services) == 0 {
		return nil, err
	}
	began := n.trialStart(group)
	var facts condition.Facts
	err = n.withEngine(func(boxd *client.Client) (err error) {
		facts, err = new(census.Census).Facts(ctx, boxd, client.Filters{}.Add("label", project.GroupLabel+"="+group))
		return err
	})
	if err != nil {
		return nil, err
	}
	mounts := census.NewMounts()
	for _, assigned := range a.Services {
		s, err := l.Definition(assigned.DefinitionID)
		if err != nil {
			return nil, fmt.Errorf("cannot read service %s: %w", assigned.Name, err)
		}
		w, t := census.WantOf(l, s, mounts), pendingDeploy{began: began, changesService: assigned.Changed, isClosed: entrance.IsClosed(l)}
		v := n.vitalsOf(w, facts, t)
		if v.State == project.Running && w.Scale > 0 {
			v.State, v.Problem = t.judgeRoutes(ctx, w, facts, s.Routes)
			if v.Problem != "" {
				v.Remedy = finding.See(finding.Appctl("logs", group, s.Name))
			}
		}
		if v.Problem != "" && len(v.Containers) > w.Scale {
			v.IsCovered = t.isCovered(ctx, w, facts, s.Routes)
		}
		if v.State == project.Completed && w.Once && len(v.Containers) == 0 {
			v.State, v.Problem = lastRun(l, s.Name)
		}
		if s.Tasks().Job != nil && w.LacksData == "" {
			v.State = project.Scheduled
		}
		all = append(all, v)
	}
	return all, nil
}

// lastRun judges a migration whose containers a revert or a prune has removed.
func lastRun(l projectdir.Local, migration string) (_ project.State, problem string) {
	remains, err := l.Remains()
	switch {
	case err != nil:
		return project.Failing, "is not known to have completed: " + err.Error()
	case remains.Runs[migration].HasFailed:
		return project.Failed, ""
	}
	return project.Completed, ""
}

func (n Node) vitalsOf(w condition.Want, facts condition.Facts, t pendingDeploy) project.Vitals {
	v := project.Vitals{Service: w.Service, Wanted: w.Scale}
	findings := t.compare(w, facts)
	for _, c := range facts.Containers {
		if !w.Owns(c) {
			continue
		}
		v.Containers = append(v.Containers, strings.TrimPrefix(c.Name, "/"))
		if condition.Of(c.State).Runs() {
			v.Running++
			v.Started = latest(v.Started, parseTime(c.State.StartedAt))
			v.Uptime = time.Since(v.Started)
		}
		v.Finished = latest(v.Finished, parseTime(c.State.FinishedAt))
		v.LastOOMKill = latest(v.LastOOMKill, n.lastKill(c.ID))
		v.OOMKilled = v.OOMKilled || c.State.OOMKilled || !v.LastOOMKill.IsZero()
		if c.RestartCount > 0 {
			v.Restarts += c.RestartCount
			v.LastExit = n.lastExit(c.ID)
		}
		if c.State.Restarting {
			findings = append(findings, condition.Finding{Want: w, Container: strings.TrimPrefix(c.Name, "/"), Kind: condition.Failing, Problem: n.describeLoop(c)})
		}
	}
	switch {
	case len(findings) > 0:
		worst := slices.MaxFunc(findings, func(a, b condition.Finding) int { return cmp.Compare(a.Kind, b.Kind) })
		v.State, v.Problem, v.Remedy = project.Failing, worst.Problem, remedyOf(worst)
		if worst.Kind == condition.Pending {
			v.State = project.Starting
		}
	case v.Running > 0:
		v.State = project.Running
	case w.StandsBy:
		v.State = project.Standby
	case w.Scale == 0:
		v.State = project.Stopped
	default:
		v.State = project.Completed
	}
	return v
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
