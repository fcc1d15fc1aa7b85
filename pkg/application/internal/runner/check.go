package runner

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/internal/cluster/census"
	"github.com/corebox-os/corebox/pkg/internal/cluster/condition"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// A goal returns what keeps a service from it, or the zero value.
type goal func(w condition.Want, facts condition.Facts) condition.Finding

// healthy is reached by containers that run and pass their health check, or that were free to end.
func healthy(w condition.Want, facts condition.Facts) condition.Finding {
	return worst(w.Compare(facts))
}

func completed(w condition.Want, facts condition.Facts) condition.Finding {
	w.Once, w.HasCompleted, w.MayEnd, w.Networks = false, false, true, nil
	for _, c := range facts.Containers {
		switch now := condition.Of(c.State); {
		case !w.Owns(c):
		case now.Runs():
			return condition.Finding{Problem: "has not completed"}
		case now == condition.Exited && c.State.ExitCode != 0 && !c.State.OOMKilled:
			return condition.Finding{Problem: fmt.Sprintf("has failed (exit code %d)", c.State.ExitCode), Final: true}
		}
	}
	return healthy(w, facts)
}

func worst(findings []condition.Finding) condition.Finding {
	if at := slices.IndexFunc(findings, func(f condition.Finding) bool { return f.Final }); at >= 0 {
		return findings[at]
	}
	if len(findings) > 0 {
		return findings[0]
	}
	return condition.Finding{}
}

// facts returns those of one group.
func (n Node) facts(ctx context.Context, l project.Local) (condition.Facts, error) {
	return (&census.Census{Root: n.Root}).Facts(ctx, n.Docker.Client(), ofGroup(l))
}

func (r *run) judge(ctx context.Context, s service, reached goal) (condition.Finding, error) {
	facts, err := r.facts(ctx, r.local)
	return reached(census.WantOf(r.local, s.Service), facts), err
}

func (r *run) isIn(ctx context.Context, s service, reached goal) bool {
	f, err := r.judge(ctx, s, reached)
	return err == nil && f.Problem == ""
}

// awaitState returns an error that completes the sentence "service NAME ...".
func (r *run) awaitState(ctx context.Context, s service, reached goal) error {
	last := condition.Finding{Problem: "could not be checked"}
	err := await(ctx, func() (bool, error) {
		if f, err := r.judge(ctx, s, reached); err == nil { // otherwise boxd may be restarting
			last = f
		}
		return last.Problem == "" || last.Final, nil
	})
	if last.Problem == "" {
		return nil
	}
	if errors.Is(err, context.DeadlineExceeded) {
		last.Problem += " in time"
	}
	if r.mode.trial {
		last.Detail += r.logOutput(ctx, r.local, s)
	}
	return errors.New(last.Problem + last.Detail)
}

// check judges the services that a trial has changed.
func (n Node) check(ctx context.Context, l project.Local) (v project.Verdict, err error) {
	a, err := l.Assignment()
	if err != nil {
		return v, err
	}
	services, err := readServices(l, a)
	if err != nil {
		return v, err
	}
	services = slices.DeleteFunc(services, func(s service) bool { return !s.changed || s.Once })
	if len(services) == 0 {
		return v, nil
	}
	facts, err := n.facts(ctx, l)
	if err != nil {
		return v, err
	}
	for _, s := range services {
		w := census.WantOf(l, s.Service)
		f := healthy(w, facts)
		if f.Final {
			return project.Verdict{Problem: sentence(f) + n.logOutput(ctx, l, s), Final: true}, nil
		}
		v.Problem = cmp.Or(v.Problem, sentence(f))
		v.Starts += startsOf(w, facts)
	}
	return v, nil
}

// sentence returns "" for the zero value.
func sentence(f condition.Finding) string {
	if f.Problem == "" {
		return ""
	}
	return "service " + f.Want.Service + " " + f.Problem + f.Detail
}

// startsOf changes whenever a container of a service starts anew.
func startsOf(w condition.Want, facts condition.Facts) (starts string) {
	for _, c := range facts.Containers {
		if w.Owns(c) && !w.StandsBy {
			starts += c.ID + c.State.StartedAt
		}
	}
	return starts
}

// logOutput copies the last lines of a failed service to noded's log, and returns where they are. The
// revert removes the container, and the reason of a failure is too public for them.
func (n Node) logOutput(ctx context.Context, l project.Local, s service) (hint string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	containers, _ := n.containers(ctx, l, s.Name) // the failure is reported without them
	for _, c := range containers {
		stream, err := n.Docker.Client().ContainerLogs(ctx, c.ID, client.ContainerLogsOptions{ShowStdout: true, ShowStderr: true, Tail: "20"})
		if err != nil {
			continue
		}
		var output bytes.Buffer
		if limited := io.LimitReader(stream, 64<<10); field[bool](s.Definition, "tty") {
			_, _ = io.Copy(&output, limited)
		} else {
			_, _ = stdcopy.StdCopy(&output, &output, limited)
		}
		_ = stream.Close() // it was only read
		if output.Len() > 0 {
			n.warnf(l, "the last output of %s:\n%s", s.Name, &output)
			hint = "; its last output is in the node's log of noded"
		}
	}
	return hint
}
