package condition

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// The labels that Compose gives to containers.
const (
	ServiceLabel = "com.docker.compose.service"
	NumberLabel  = "com.docker.compose.container-number"
	OneOffLabel  = "com.docker.compose.oneoff"
)

// maxRestarts lets a service crash for about half a minute while it waits for a database.
const maxRestarts = 8

// A Want is a service that a group has assigned to the node.
type Want struct {
	Group, Service string
	Scale          int
	Networks       []string // by name
	Lock           string
	LockedSince    time.Time
	StandsBy       bool   // another node has the lock
	Once           bool   // only a trial runs it
	MayEnd         bool   // an exit with 0 is no failure
	MayBeSetUp     bool   // MayEnd is only presumed, because nothing in its definition says that it has to keep running
	HasCompleted   bool   // in this boot, so that it needs no container
	IsHeld         bool   // its data is being copied
	IsStopped      bool   // by its revision. It may keep its containers
	IsClosed       bool   // for an upgrade, which stops some services until it has ended
	IsHalted       bool   // it cannot start until the data of a failed upgrade is back
	WhyStuck       string // what keeps that data from going back, if anything does
	LacksSecret    string
	LacksData      string   // completes the sentence "service NAME ...", if its data is owed or its disk is missing
	Stopped        []string // the numbers of the containers that somebody has stopped, and nobody has started since
}

// Facts are what the engine has.
type Facts struct {
	Containers []container.InspectResponse
	Networks   map[string]string // the IDs, by name
}

// A Kind says what can be done about a Finding.
type Kind int

// The kinds.
const (
	Pending Kind = iota // it may pass
	Missing             // the node can repair it without overruling anybody
	Ended               // it stays so until an operator asks for a start
	Failing             // it runs or restarts, and does not work
)

// A Finding is one difference between what should run and what does.
type Finding struct {
	Want      Want   // the zero value for a container of no group
	Container string // its name, if there is one
	Kind      Kind
	// Problem completes the sentence "service NAME ...". It stays the same while its cause does.
	Problem string
	// Detail continues Problem. Every role may read both, so neither has the output of a container or of its health check.
	Detail string
	Code   errcode.Code // empty for most
	Final  bool         // waiting is of no use
	// IsAwaited says that Problem names something that has not happened yet, so that "in time" can follow it.
	IsAwaited bool
	// IsUnknown says that the check itself has failed, which is neither health nor its absence.
	IsUnknown bool
}

// Cause returns the zero value if there is no problem.
func (f Finding) Cause() errcode.Cause {
	if f.Problem == "" {
		return errcode.Cause{}
	}
	return errcode.Cause{Code: cmp.Or(f.Code, errcode.Other), Service: f.Want.Service}
}

// Owns reports whether a container belongs to the service. The containers of `docker compose run` are not.
func (w Want) Owns(c container.InspectResponse) bool {
	labels := c.Config.Labels
	return labels[project.GroupLabel] == w.Group && labels[ServiceLabel] == w.Service && labels[OneOffLabel] != "True"
}

// WasStopped takes a container that the service owns.
func (w Want) WasStopped(c container.InspectResponse) bool {
	return slices.Contains(w.Stopped, c.Config.Labels[NumberLabel])
}

// longestSetUp tells a service that sets something up from a worker that has quit.
const longestSetUp = 15 * time.Minute

// HasDoneItsWork reports whether a container of the service has exited with 0 by itself, and was free to.
func (w Want) HasDoneItsWork(c container.InspectResponse) bool {
	if !w.MayEnd || Of(c.State) != Exited || c.State.ExitCode != 0 || w.WasStopped(c) {
		return false
	}
	started, _ := time.Parse(time.RFC3339Nano, c.State.StartedAt) // it has run, so the engine has set both
	finished, _ := time.Parse(time.RFC3339Nano, c.State.FinishedAt)
	return !w.MayBeSetUp || finished.Sub(started) < longestSetUp
}

// Compare returns the findings about the wanted services, and then the findings about other containers.
func Compare(wants []Want, facts Facts) (findings []Finding) {
	for _, w := range wants {
		findings = append(findings, w.Compare(facts)...)
	}
	for _, c := range facts.Containers {
		isWanted := slices.ContainsFunc(wants, func(w Want) bool { return w.Owns(c) })
		if f, found := judgeOther(c); found && !isWanted {
			findings = append(findings, f)
		}
	}
	return findings
}

// Compare returns the findings about one service.
func (w Want) Compare(facts Facts) (findings []Finding) {
	if w.IsHeld {
		return []Finding{{Want: w, Kind: Pending, Problem: "is stopped while its data is copied"}}
	}
	if w.awaitsWayBack(facts) {
		return []Finding{w.wayBack()}
	}
	if w.LacksData != "" && !w.IsStopped && !w.Once { // no repair helps until that has ended
		return []Finding{{Want: w, Kind: Ended, Problem: w.LacksData, Final: true}}
	}
	count, stillThere := 0, 0 // stillThere counts stopped containers
	awaitsStart := false      // as after a boot
	for _, c := range facts.Containers {
		if !w.Owns(c) {
			continue
		}
		count++
		if w.WasStopped(c) {
			stillThere++
		}
		if f := w.judge(c, facts); f.Problem != "" {
			f.Want, f.Container = w, strings.TrimPrefix(c.Name, "/")
			findings = append(findings, f)
			awaitsStart = awaitsStart || !w.Once && !w.WasStopped(c) && !Of(c.State).Runs()
		}
	}
	needsContainers := !w.Once && !w.HasCompleted
	switch {
	case !needsContainers, count >= w.Scale:
	case len(w.Stopped) >= w.Scale-count+stillThere:
		findings = append(findings, Finding{Want: w, Kind: Ended, Problem: "was stopped and then removed", Detail: "; 'appctl start -p " + w.Group + "' starts it again"})
	case count == 0:
		findings = append(findings, Finding{Want: w, Kind: Missing, Problem: "has no container"})
	default:
		findings = append(findings, Finding{Want: w, Kind: Missing, Problem: fmt.Sprintf("has %d of its %d containers", count, w.Scale)})
	}
	cannotStart := w.StandsBy || awaitsStart || slices.ContainsFunc(findings, func(f Finding) bool { return f.Kind == Missing })
	if w.LacksSecret != "" && cannotStart {
		return []Finding{{Want: w, Kind: Ended, Problem: "lacks the secret " + w.LacksSecret}}
	}
	return findings
}

// awaitsWayBack reports whether a service would run if the data of a failed upgrade were back.
func (w Want) awaitsWayBack(facts Facts) bool {
	runs := func(c container.InspectResponse) bool { return w.Owns(c) && Of(c.State).Runs() }
	return w.IsHalted && !w.Once && !w.IsStopped && !slices.ContainsFunc(facts.Containers, runs)
}

func (w Want) wayBack() Finding {
	if w.WhyStuck == "" {
		return Finding{Want: w, Kind: Pending, Problem: "is stopped while the data of a failed upgrade goes back"}
	}
	return Finding{Want: w, Kind: Ended, Problem: "is stopped, because the node cannot put the data back after a failed upgrade: " + w.WhyStuck}
}

func (w Want) judge(c container.InspectResponse, facts Facts) Finding {
	now := Of(c.State)
	if w.IsStopped && (now.Runs() || now == Restarting) {
		return Finding{Kind: Missing, Problem: "runs, although it was stopped"}
	}
	if w.IsStopped {
		return Finding{}
	}
	needsNetworks := now.Runs() || w.Lock != ""
	if network := w.Detached(c, facts.Networks); network != "" && needsNetworks && !w.Once {
		return Finding{Kind: Missing, Problem: "is not on its network " + network}
	}
	if w.StandsBy {
		return Finding{}
	}
	if w.Lock == "" && !w.Once && isStranded(c, facts) {
		return Finding{Kind: Missing, Problem: "has lost its network, because the container that owns it has restarted"}
	}
	f := describe(c)
	if now == Exited && w.hasExitedInAnEarlierTerm(c) {
		f.Final = false // its unit is about to start it
	}
	isSuccess := now == Exited && c.State.ExitCode == 0
	switch {
	case now == Exited && w.WasStopped(c) && w.IsClosed:
		f.Kind, f.Problem = Pending, "is stopped until the upgrade has ended"
	case now == Exited && w.WasStopped(c):
		f.Problem += ", after somebody stopped it"
	case w.HasDoneItsWork(c) && w.Lock == "":
		return Finding{}
	case isSuccess && w.Lock == "":
		f.Detail = `; if it is meant to end, give it 'restart: "no"'`
	case f.Kind == Missing && w.Lock != "": // its unit starts it
		f.Kind = Ended
	}
	return f
}

// isStranded reports whether a container runs in the network namespace of another's earlier run.
func isStranded(c container.InspectResponse, facts Facts) bool {
	if c.HostConfig == nil || !c.HostConfig.NetworkMode.IsContainer() || !Of(c.State).Runs() {
		return false
	}
	started := func(c container.InspectResponse) time.Time {
		at, _ := time.Parse(time.RFC3339Nano, c.State.StartedAt) // it runs
		return at
	}
	return slices.ContainsFunc(facts.Containers, func(host container.InspectResponse) bool {
		isOfGroup := host.Config.Labels[project.GroupLabel] == c.Config.Labels[project.GroupLabel]
		return host.ID == c.HostConfig.NetworkMode.ConnectedContainer() && isOfGroup && Of(host.State).Runs() && started(host).After(started(c))
	})
}

// hasExitedInAnEarlierTerm compares wall times. That decides only whether a trial waits, never whether it passes.
func (w Want) hasExitedInAnEarlierTerm(c container.InspectResponse) bool {
	finished, err := time.Parse(time.RFC3339Nano, c.State.FinishedAt)
	return err == nil && finished.Before(w.LockedSince)
}

// Detached returns a network of the service that a container is not on, or "". A container that does
// not run may still refer to a network that was removed.
func (w Want) Detached(c container.InspectResponse, networks map[string]string) string {
	for _, name := range w.Networks {
		endpoint, id := c.NetworkSettings.Networks[name], networks[name]
		if endpoint == nil || id == "" {
			return name
		}
		if endpoint.NetworkID != "" && endpoint.NetworkID != id {
			return name
		}
	}
	return ""
}

// describe returns the finding about a container that should run.
func describe(c container.InspectResponse) Finding {
	state := c.State
	switch Of(state) {
	case Created:
		return Finding{Kind: Missing, Problem: project.NotStarted, IsAwaited: true}
	case CannotStart:
		return Finding{Kind: Missing, Problem: project.CannotStart, Detail: ": " + state.Error, Final: true}
	case Starting:
		return Finding{Kind: Pending, Problem: "has not passed its health check", Detail: lastCheck(state.Health), IsAwaited: true}
	case Unhealthy:
		if state.OOMKilled {
			return Finding{Kind: Failing, Problem: "is unhealthy, and has run out of memory", Code: errcode.OutOfMemory, Detail: lastCheck(state.Health), Final: true}
		}
		return Finding{Kind: Failing, Problem: "is unhealthy", Code: errcode.Unhealthy, Detail: lastCheck(state.Health), Final: true}
	case Paused:
		return Finding{Kind: Failing, Problem: "is paused", Detail: "; resume it with 'docker unpause'", Final: true}
	case Restarting:
		return Finding{Kind: Pending, Problem: "keeps restarting", Code: codeOfExit(state), Detail: ": it " + describeExit(state), Final: c.RestartCount >= maxRestarts}
	case Exited:
		return Finding{Kind: Ended, Problem: describeExit(state), Code: codeOfExit(state), Final: true}
	}
	return Finding{}
}

func codeOfExit(state *container.State) errcode.Code {
	if state.OOMKilled {
		return errcode.OutOfMemory
	}
	return errcode.Crashed
}

func describeExit(state *container.State) string {
	if state.OOMKilled { // at any time of its run, so it need not be the cause
		return fmt.Sprintf("has exited with code %d, and one of its processes had run out of memory", state.ExitCode)
	}
	return fmt.Sprint("has exited with code ", state.ExitCode)
}

func lastCheck(health *container.Health) string {
	if len(health.Log) == 0 {
		return ""
	}
	last := health.Log[len(health.Log)-1]
	if last.ExitCode < 0 {
		return " (the check has timed out, or cannot run)"
	}
	return fmt.Sprintf(" (exit code %d)", last.ExitCode)
}

// judgeOther takes a container that no group wants. Its owner may stop it.
func judgeOther(c container.InspectResponse) (Finding, bool) {
	labels := c.Config.Labels
	left := Want{Group: labels[project.GroupLabel], Service: labels[ServiceLabel]}
	if left.Group != "" && left.Service != "" && left.Owns(c) && c.State.Running {
		return Finding{Want: left, Container: strings.TrimPrefix(c.Name, "/"), Kind: Missing, Problem: "runs, but its group no longer wants it on this node"}, true
	}
	declares := slices.ContainsFunc(slices.Collect(maps.Keys(labels)), func(key string) bool { return strings.HasPrefix(key, service.LabelPrefix) })
	shouldRun := declares || !c.HostConfig.RestartPolicy.IsNone()
	mayStandBy := labels[project.LockLabel] != ""
	f := describe(c)
	f.Container = strings.TrimPrefix(c.Name, "/")
	switch Of(c.State) {
	case Unhealthy:
		return f, shouldRun && !declares // otherwise its service has the problem
	case CannotStart:
		f.Kind = Ended
		return f, shouldRun && !mayStandBy
	case Exited:
		return f, shouldRun && !mayStandBy && Crashed(c)
	}
	return f, false
}
