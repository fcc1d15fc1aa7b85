package gate

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// An engineState is what boxd reports.
type engineState struct {
	containers []containerState
	warnings   []string // boxd starts even if it cannot read some of its records, and warns of each
	stopped    []string // the names of the containers that were stopped or removed on request in this boot
}

type containerState struct {
	id, name  string
	policy    container.RestartPolicy
	status    container.ContainerState
	exit      string // how it ended
	age       time.Duration
	restarts  int
	labels    map[string]string
	addresses []netip.Addr

	health      container.HealthStatus // "" without a health check
	healthTest  []string               // the command
	startPeriod time.Duration
}

// prefix returns the rule that brings a container back after a reboot, or "" if none does.
func (c containerState) prefix(hasUnit bool) string {
	stopped := c.status == container.StateExited
	switch {
	case c.policy.IsAlways():
		return containerPrefix
	case c.policy.IsUnlessStopped() && !stopped:
		return containerPrefix
	case c.startsWithGroup():
		return groupPrefix
	case hasUnit:
		return managedPrefix
	}
	return ""
}

// unit returns the name of the unit that runs a container, or "".
func (c containerState) unit(units map[string]unit) string {
	for name, u := range units {
		if u.active() && u.runsContainer(c.name) {
			return name
		}
	}
	return ""
}

// replica returns the zero value for a container that no group keeps running.
func (c containerState) replica() replica {
	if !c.startsWithGroup() {
		return replica{}
	}
	number, _ := strconv.Atoi(c.labels[condition.NumberLabel]) // 0 is within every scale
	return replica{c.labels[project.GroupLabel], c.labels[condition.ServiceLabel], number}
}

// startsWithGroup leaves out a container that may end, and one that may be another node's turn after the reboot.
func (c containerState) startsWithGroup() bool {
	isService := c.labels[project.GroupLabel] != "" && c.labels[condition.OneOffLabel] != "True"
	return isService && c.labels[project.CompletesLabel] == "" && c.labels[project.LockLabel] == ""
}

// runsContainer recognises the units that Quadlet generates, and those that people write.
func (u unit) runsContainer(name string) bool {
	command := strings.ReplaceAll(u["ExecStart"], "--name=", "--name ")
	if strings.Contains(command, " --name "+name+" ") {
		return true
	}
	// systemctl prints each command as "{ path=... ; argv[]=WORD... ; ... }".
	for field := range strings.SplitSeq(command, " ; ") {
		words, isCommand := strings.CutPrefix(field, "argv[]=")
		if isCommand && staysWith(strings.Fields(words), name) {
			return true
		}
	}
	return false
}

// staysWith says whether a command starts a container that exists already, or waits for it.
func staysWith(command []string, name string) bool {
	if len(command) < 3 {
		return false
	}
	program, arguments := filepath.Base(command[0]), command[1:]
	if arguments[0] == "container" {
		arguments = arguments[1:]
	}
	isClient := program == "box" || program == "docker" || program == "podman"
	stays := slices.Contains([]string{"follow", "start", "attach", "wait"}, arguments[0])
	return isClient && stays && slices.Contains(arguments[1:], name)
}

// surveyEngine returns false if boxd does not respond.
func (n Node) surveyEngine(ctx context.Context, s survey) (engineState, bool) {
	state, err := n.engine(ctx)
	s[engineName] = result{problem: problem(err)}
	if err != nil {
		return engineState{}, false
	}
	s["boxd records"] = result{problem: strings.Join(state.warnings, "; ")}
	return state, true
}

// captureContainers surveys the containers that will come back with their sites, and returns their longest start period.
func (n Node) captureContainers(ctx context.Context, s survey, units map[string]unit) (startPeriod time.Duration) {
	engine, _ := n.surveyEngine(ctx, s)
	for _, c := range engine.containers {
		owner := c.unit(units)
		prefix := c.prefix(owner != "")
		if prefix == "" {
			continue
		}
		// The engine still says "healthy" for a while after a hook has failed the check.
		r := n.containerResult(ctx, c, container.Starting, container.Healthy)
		// Draining may have failed its check on purpose, until the hooks after the gate.
		r.exempt = r.problem != "" && c.status == container.StateRunning
		r.origin = s.belowUnit(owner, unitPrefix+"boxd.service")
		r.origin.Replica = c.replica()
		if c.startsWithGroup() {
			r.origin.add(n, project.AssignmentPath(r.origin.Replica.Group))
		}
		s[prefix+c.name] = r
		startPeriod = max(startPeriod, c.startPeriod)
	}
	n.captureSites(ctx, s, engine.containers)
	return startPeriod
}

// surveyContainers looks for the containers and the sites of the baseline.
func (n Node) surveyContainers(ctx context.Context, s survey, b Baseline) {
	engine, responds := n.surveyEngine(ctx, s)
	if !responds {
		return
	}
	for _, prefix := range []string{containerPrefix, managedPrefix, groupPrefix} {
		for _, name := range b.worked(prefix) {
			s[prefix+name] = n.surveyContainer(ctx, engine, prefix, name, b.Origins[prefix+name].Replica)
		}
	}
	n.surveySites(ctx, s, b, slices.DeleteFunc(engine.containers, func(c containerState) bool { return !n.isWanted(c.replica()) }))
}

// surveyContainer takes the replica that the container was, if the baseline knows it.
func (n Node) surveyContainer(ctx context.Context, engine engineState, prefix, name string, was replica) result {
	i := slices.IndexFunc(engine.containers, func(c containerState) bool { return c.name == name })
	if i < 0 && was.Service != "" { // a revision may have renamed it
		i = slices.IndexFunc(engine.containers, func(c containerState) bool { return c.replica() == was })
	}
	r, runs := result{problem: "missing", absent: was.Service == ""}, false
	if i >= 0 {
		c := engine.containers[i]
		r, runs = n.containerResult(ctx, c, container.Starting, container.Unhealthy), c.status == container.StateRunning
		was = cmp.Or(was, c.replica())
	}
	// A unit or a group also stops a container that has failed, so only the others' stops are surely the operator's.
	isOperators := prefix == containerPrefix && was.Service == ""
	isStopped := isOperators && !runs && slices.Contains(engine.stopped, name)
	r.exempt = isStopped || !n.isWanted(was)
	return r
}

// containerResult runs the container's health check itself if its health is one of recheck,
// because the engine's next run may be hours away.
func (n Node) containerResult(ctx context.Context, c containerState, recheck ...container.HealthStatus) result {
	r := result{young: c.age < settle, flapping: c.restarts > 0 && c.age < steady}
	now := condition.Of(&container.State{Status: c.status, Health: &container.Health{Status: c.health}})
	switch {
	case !now.Runs():
		r.problem = fmt.Sprintf("%s with %s", c.status, c.exit)
	case slices.Contains(recheck, c.health):
		err := n.runHealthTest(ctx, c)
		if err != nil {
			r.problem = "its health check fails: " + err.Error()
		}
	case now == condition.Unhealthy:
		r.problem = "its health check fails"
	}
	return r
}
