//go:build !client

package provision

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/systemd"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// A unit is what systemd says about one.
type unit struct {
	name, load, state, sub, result string
	kind                           string   // a service's Type=
	invocation                     string   // changes at each start
	restarts                       int      // by systemd, since it was last started by hand
	queued                         bool     // it has a job
	mayRest                        bool     // a condition or a lock keeps it from running, or a socket or timer starts it on demand
	isOptional                     bool     // its own condition has skipped it, or it is mounted on demand
	isTimed                        bool     // a timer or a path starts it
	standsBy                       bool     // the node does not hold its lock
	dependents                     []string // stop and restart with it
}

func (u unit) mayRun() bool { return u.state != "inactive" && u.state != "failed" }

func (n *Node) units(names []string) (units []unit, err error) {
	if len(names) == 0 || n.Output == nil {
		return nil, nil
	}
	text, err := n.Output(slices.Concat([]string{"systemctl", "show", "--property=Id,LoadState,ActiveState,SubState,Result,Type,InvocationID,NRestarts,Job,ConditionResult,ConditionTimestampMonotonic,TriggeredBy,RequiredBy,BoundBy,ConsistsOf,DropInPaths", "--"}, names)...)
	for _, p := range systemd.Parse[map[string]string](text) {
		hasLock := strings.Contains(p["DropInPaths"], "/"+lockfile.DropIn)
		wasSkipped := p["ConditionResult"] == "no" && p["ConditionTimestampMonotonic"] != "0" // otherwise nothing has tested it
		restarts, _ := strconv.Atoi(p["NRestarts"])                                           // only a service has that
		units = append(units, unit{
			name: p["Id"], load: p["LoadState"], state: p["ActiveState"], sub: p["SubState"], result: p["Result"], kind: p["Type"],
			invocation: p["InvocationID"], restarts: restarts, queued: p["Job"] != "", mayRest: p["ConditionResult"] == "no" || p["TriggeredBy"] != "" || hasLock,
			isOptional: wasSkipped || p["TriggeredBy"] != "",
			isTimed:    strings.Contains(p["TriggeredBy"], ".timer") || strings.Contains(p["TriggeredBy"], ".path"),
			standsBy:   projectdir.UnitStandsBy(n.Root, p["DropInPaths"]),
			dependents: strings.Fields(p["RequiredBy"] + " " + p["BoundBy"] + " " + p["ConsistsOf"]),
		})
	}
	return units, err
}

// problem says why a unit is not healthy, and whether waiting is of no use.
func (u unit) problem(ranBefore bool) (final bool, problem error) {
	switch {
	case u.isBetweenStarts():
		return false, fmt.Errorf("%s keeps restarting (%s)", u.name, u.result)
	case u.state == "activating" && u.restarts > 0:
		return false, fmt.Errorf("%s keeps restarting", u.name)
	case u.isTimed && u.kind == "oneshot" && u.state == "activating": // a job may take hours
	case u.queued, u.state == "activating", u.state == "deactivating", u.state == "reloading":
		return false, fmt.Errorf("%s has not finished starting", u.name)
	case u.state == "failed" && !u.standsBy:
		return true, fmt.Errorf("%s failed (%s)", u.name, u.result)
	case u.load == "bad-setting", u.load == "error":
		return true, fmt.Errorf("%s cannot be loaded (%s)", u.name, u.load)
	case strings.HasSuffix(u.name, ".mount") && u.state == "inactive" && !u.isOptional: // a missing device or a failed assertion leaves it so
		return true, fmt.Errorf("%s is not mounted", u.name)
	case ranBefore && u.state == "inactive" && u.load == "loaded" && u.kind != "oneshot" && !u.mayRest:
		return true, fmt.Errorf("%s no longer runs", u.name)
	}
	return false, nil
}

// firstCause follows a unit that has only stopped to a unit that it requires, and that has a problem of its own.
func firstCause(units []unit, u unit, problem error) (unit, error) {
	for _, required := range units {
		_, cause := required.problem(false)
		if u.state == "inactive" && cause != nil && slices.Contains(required.dependents, u.name) {
			return required, fmt.Errorf("%w, so %w", cause, problem)
		}
	}
	return u, problem
}

// checkHealth runs one round of checks. starts changes whenever a service has started anew.
func (n *Node) checkHealth(ctx context.Context, state *trialState, projects *helpercall.Session, restarts restartCounts) (starts string, final bool, problem error) {
	now, err := n.trialState()
	stillOnTrial := now.ID == state.ID && now.Active && n.trialLog().Open()
	if err == nil && !stillOnTrial {
		return "", true, cmp.Or(now.failure(), errors.New("another process reverted the config"))
	}
	units, err := n.units(state.Units)
	if err != nil {
		return "", false, err
	}
	if len(state.Projects) == 0 { // whose containers are judged apart, and whose units restart while those are replaced
		if err := restarts.crashLoop(units); err != nil {
			return "", true, err
		}
	}
	for _, u := range units {
		final, p := u.problem(slices.Contains(state.Running, u.name))
		if final {
			u, p = firstCause(units, u, p)
			return "", true, unitError{u.name, fmt.Errorf("%w; see 'journalctl -u %s'", p, u.name)}
		} else if p != nil {
			problem = unitError{u.name, p}
		} else if u.kind != "oneshot" { // which a timer may start again and again
			starts += u.invocation
		}
	}
	if problem != nil {
		return "", false, problem
	}
	containers, problem := runIn(ctx, projects, project.Check)
	if problem != nil {
		return "", containers.Final, problem
	}
	return starts + containers.Starts, false, n.checkNode(ctx, state)
}

// listenPatience is how long a trial waits for a Compose service to listen on any of the ports that it newly publishes.
const listenPatience = 15 * time.Second

// awaitHealth waits until the changed units, the node's health checks, its services and its
// templates have been healthy, with no restart, for the settle time.
func (n *Node) awaitHealth(ctx context.Context, state trialState, projects *helpercall.Session, settle time.Duration) error {
	var since time.Time
	var seen string
	var last error
	began, restarts := time.Now(), restartCounts{}
	deadline, _ := ctx.Deadline() // a trial has one
	patience := min(listenPatience, (deadline.Sub(began)-settle)/2)
	for {
		state.Services.awaitsListeners = time.Since(began) < patience
		starts, final, problem := n.checkHealth(ctx, &state, projects, restarts)
		switch {
		case final:
			return problem
		case problem != nil:
			since = time.Time{}
			if ctx.Err() == nil || last == nil { // a check that the deadline ended says little
				last = problem
			}
		case since.IsZero() || starts != seen:
			since, seen = time.Now(), starts
		}
		if !since.IsZero() && time.Since(since) >= settle {
			return nil
		}
		pause := min(time.Second, 100*time.Millisecond+time.Since(began)/4) // most services are quick
		if !since.IsZero() {
			pause = min(time.Second, 100*time.Millisecond+settle/4, settle-time.Since(since))
		}
		if !clock.Sleep(ctx, pause) {
			return fmt.Errorf("not healthy in time: %w", cmp.Or(last, errors.New("a service restarted within the settle time, or too little time was left for it")))
		}
	}
}
