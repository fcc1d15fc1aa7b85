package runner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/corebox-os/corebox/pkg/internal/cluster/census"
	"github.com/corebox-os/corebox/pkg/internal/cluster/condition"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

const (
	// steady is how long a container must have run before a repair believes in it.
	steady = 2 * time.Second
	// steadyAfterCrash is the same for one that its restart policy has had to start.
	steadyAfterCrash = 10 * time.Second
	// handOver is how long a service with standbys may be between two starts of its unit.
	handOver = 30 * time.Second
)

// due returns the services that have a finding of some kinds, and those that share their namespaces.
func due(l project.Local, services []service, facts condition.Facts, kinds []condition.Kind) map[string]bool {
	names := map[string]bool{}
	for _, s := range services { // each comes after those that it depends on
		findings := census.WantOf(l, s.Service).Compare(facts)
		needsRepair := slices.ContainsFunc(findings, func(f condition.Finding) bool { return slices.Contains(kinds, f.Kind) })
		hasEnded := slices.ContainsFunc(findings, func(f condition.Finding) bool { return f.Kind == condition.Ended })
		losesHost := slices.ContainsFunc([]string{"network_mode", "ipc", "pid"}, func(key string) bool {
			host, isGuest := strings.CutPrefix(field[string](s.Definition, key), types.ServicePrefix)
			return isGuest && names[host]
		})
		if !s.Once && (needsRepair || losesHost && !hasEnded) {
			names[s.Name] = true
		}
	}
	return names
}

// bringUp brings up the services that have findings of some kinds. It waits for the end of the group's trial,
// whose assignment may need a migration or a consent first.
func (n Node) bringUp(ctx context.Context, l project.Local, kinds ...condition.Kind) error {
	isNeeded := true
	err := await(ctx, func() (bool, error) {
		if !slices.Contains(project.GroupsOnTrial(n.Root), l.Group) {
			return true, nil
		}
		a, err := l.Assignment()
		if err != nil {
			return false, err
		}
		services, err := readServices(l, a)
		if err != nil {
			return false, err
		}
		facts, err := n.facts(ctx, l)
		isNeeded = len(due(l, services, facts, kinds)) > 0
		return !isNeeded, err
	})
	if err != nil {
		return fmt.Errorf("cannot repair the group while it is on trial: %w", err)
	}
	if !isNeeded {
		return nil
	}
	err = n.converge(ctx, l, mode{repairs: kinds, patience: restorePatience})
	if errors.Is(err, errReassigned) {
		return nil
	}
	return err
}

// repair starts all that does not run, and waits until all services work. It returns whether the node runs each of their locks.
func (n Node) repair(ctx context.Context, l project.Local) (locks map[string]bool, err error) {
	a, err := l.Assignment()
	if err != nil || len(a.Services) == 0 {
		return nil, err
	}
	services, err := readServices(l, a)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	if err := n.bringUp(ctx, l, condition.Missing, condition.Ended); err != nil {
		return nil, err
	}
	last := condition.Finding{Problem: "could not be checked", Want: condition.Want{Service: services[0].Name}}
	_ = await(ctx, func() (bool, error) { // last has the reason
		facts, err := n.facts(ctx, l)
		if err != nil { // boxd may be restarting
			return false, nil
		}
		locks = map[string]bool{}
		for _, s := range services {
			if s.Lock != nil {
				locks[s.Lock.Name] = s.Lock.Holds(l.Root) // BEFORE the comparison, which judges a standby as fine
			}
		}
		last = worst(unsettled(l, services, facts, began))
		return last.Problem == "" || last.Final, nil
	})
	if last.Problem == "" {
		return heldStill(l, services, locks), nil
	}
	return nil, errors.New(sentence(last))
}

func heldStill(l project.Local, services []service, locks map[string]bool) map[string]bool {
	for _, s := range services {
		if s.Lock != nil && !s.Lock.Holds(l.Root) {
			locks[s.Lock.Name] = false
		}
	}
	return locks
}

// unsettled returns the findings for a repair that began at some time.
func unsettled(l project.Local, services []service, facts condition.Facts, began time.Time) (findings []condition.Finding) {
	for _, s := range services {
		if s.Once {
			continue
		}
		w := census.WantOf(l, s.Service)
		for _, f := range w.Compare(facts) {
			if w.Lock != "" && f.Kind == condition.Ended {
				f.Final = time.Since(began) > handOver
			}
			findings = append(findings, f)
		}
		for _, c := range facts.Containers {
			started, _ := time.Parse(time.RFC3339Nano, c.State.StartedAt) // zero if it never ran
			mayCrash := started.After(began) || w.Lock != ""              // whose unit restarts it, without a count
			isNew := mayCrash && time.Since(started).Abs() < steady
			hasCrashed := c.RestartCount > 0 && time.Since(started).Abs() < steadyAfterCrash
			switch {
			case !w.Owns(c), !c.State.Running:
			case hasCrashed:
				findings = append(findings, condition.Finding{Want: w, Problem: "keeps restarting"})
			case isNew:
				findings = append(findings, condition.Finding{Want: w, Problem: "has only just started, or keeps restarting"})
			}
		}
	}
	return findings
}
