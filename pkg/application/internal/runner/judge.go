package runner

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// maxRestarts lets a service crash for about half a minute while it waits for a database.
const maxRestarts = 8

// A finding says why a container is not as it should be. It completes the sentence "service NAME ...".
type finding struct {
	problem string
	final   bool
}

// A goal judges a container. The zero finding says that it is reached.
type goal func(s service, c container.InspectResponse) finding

// healthy is reached by a container that runs and passes its health check, or that was free to end.
func healthy(s service, c container.InspectResponse) finding {
	state := c.State
	switch {
	case state.Restarting:
		return finding{fmt.Sprintf("keeps restarting (%s)", describeExit(state)), c.RestartCount >= maxRestarts}
	case state.Status == container.StateCreated:
		return finding{"has not started", false}
	case !state.Running && state.ExitCode == 0 && s.Completes && s.Lock == nil:
		return finding{}
	case !state.Running && state.ExitCode == 0 && s.Lock == nil:
		return finding{`has exited with code 0; if it is meant to end, give it 'restart: "no"'`, true}
	case !state.Running:
		return finding{"has ended (" + describeExit(state) + ")", true}
	case state.Health == nil, state.Health.Status == container.Healthy, state.Health.Status == container.NoHealthcheck:
		return finding{}
	case state.Health.Status == container.Unhealthy:
		return finding{"is unhealthy" + lastCheck(state.Health), true}
	}
	return finding{"has not passed its health check" + lastCheck(state.Health), false}
}

func completed(_ service, c container.InspectResponse) finding {
	state := c.State
	switch {
	case state.Restarting:
		return finding{fmt.Sprintf("keeps failing (%s)", describeExit(state)), c.RestartCount >= maxRestarts}
	case state.Running, state.Status == container.StateCreated:
		return finding{"has not completed", false}
	case state.ExitCode != 0:
		return finding{"has failed (" + describeExit(state) + ")", true}
	}
	return finding{}
}

func describeExit(state *container.State) string {
	if state.OOMKilled {
		return "out of memory"
	}
	return fmt.Sprint("exit code ", state.ExitCode)
}

func lastCheck(health *container.Health) string {
	if len(health.Log) == 0 {
		return ""
	}
	last := health.Log[len(health.Log)-1]
	if output := strings.TrimSpace(last.Output); output != "" {
		return ": " + output
	}
	return fmt.Sprintf(" (exit code %d)", last.ExitCode)
}

// judge returns the worst finding about a service's containers, and what changes when one starts anew.
func (n Node) judge(ctx context.Context, l project.Local, s service, reached goal) (worst finding, starts string, err error) {
	containers, err := n.containers(ctx, l, s.Name)
	if err != nil {
		return worst, "", err
	}
	if len(containers) == 0 && s.scale() > 0 {
		return finding{"has no container", false}, "", nil
	}
	for _, summary := range containers {
		found, err := n.Docker.Client().ContainerInspect(ctx, summary.ID, client.ContainerInspectOptions{})
		if err != nil {
			return worst, "", err
		}
		c := found.Container
		starts += c.ID + c.State.StartedAt
		f := reached(s, c)
		if f.final {
			return f, starts, nil
		}
		worst = cmp.Or(worst, f)
	}
	return worst, starts, nil
}

func (s service) scale() int {
	return *cmp.Or(field[*int](s.Definition, "scale"), field[*int](field[object](s.Definition, "deploy"), "replicas"), new(1))
}

func (r *run) isIn(ctx context.Context, s service, reached goal) (bool, error) {
	f, _, err := r.judge(ctx, r.local, s, reached)
	return err == nil && f == finding{}, err
}

// awaitState returns an error that completes the sentence "service NAME ...".
func (r *run) awaitState(ctx context.Context, s service, reached goal) error {
	last := finding{problem: "could not be checked"}
	err := await(ctx, func() (bool, error) {
		f, _, err := r.judge(ctx, r.local, s, reached)
		if err == nil { // otherwise boxd may be restarting
			last = f
		}
		return last == finding{} || last.final, nil
	})
	if last == (finding{}) {
		return nil
	}
	if errors.Is(err, context.DeadlineExceeded) {
		last.problem += " in time"
	}
	if r.mode.trial {
		last.problem += r.logOutput(ctx, r.local, s)
	}
	return errors.New(last.problem)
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
	for _, s := range services {
		standsBy := s.Lock != nil && !n.isActive(s)
		if !s.changed || s.Once || standsBy {
			continue
		}
		f, starts, err := n.judge(ctx, l, s, healthy)
		if err != nil {
			return v, err
		}
		v.Starts += starts
		if f.final {
			return project.Verdict{Problem: "service " + s.Name + " " + f.problem + n.logOutput(ctx, l, s), Final: true}, nil
		}
		if f.problem != "" && v.Problem == "" {
			v.Problem = "service " + s.Name + " " + f.problem
		}
	}
	return v, nil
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
