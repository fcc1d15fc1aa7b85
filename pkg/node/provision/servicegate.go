//go:build !client

package provision

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/baseline"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/unitset"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
)

// A serviceGate decides what a trial means for the node's registered services and templates.
// It does no I/O.
type serviceGate struct {
	Before []drainer.Result `json:"before,omitempty"`
	// Closed are the IDs of those in Before that accepted no connection, whatever their checks said.
	Closed []string `json:"closed,omitempty"`
	// Units are started, restarted or stopped by the trial, by name or by a pattern.
	Units []string `json:"units,omitempty"`
	// Interrupts says that one of Units may have been running.
	Interrupts bool `json:"interrupts,omitempty"`
	// Removes says that one of Units is stopped for good.
	Removes bool `json:"removes,omitempty"`
	// Files are the IDs of the service files that the trial changes.
	Files []string `json:"files,omitempty"`
	// Projects says that the trial changes Compose services, whose containers are checked apart.
	Projects bool `json:"projects,omitempty"`

	// worked are the IDs of the present ports that have ever accepted a connection, also before a stop of their service.
	worked []string
	// untouched are the IDs of the present services whose containers the trial cannot have started.
	untouched       []string
	awaitsListeners bool // on new ports, whose programs may still be starting
}

// newServiceGate takes what systemd says about the units concerned and their dependents.
func newServiceGate(changes []change.Change, steps unitset.Steps, known []unit) serviceGate {
	g := serviceGate{Units: slices.Concat(steps.Watched, steps.Gone), Removes: len(steps.Gone) > 0, Projects: len(changedProjects(changes)) > 0}
	statesUnknown := len(known) == 0 && len(g.Units) > 0
	g.Interrupts = statesUnknown || slices.ContainsFunc(known, unit.mayRun)
	for _, u := range known {
		g.Units = lists.AppendNew(g.Units, u.name)
	}
	for _, c := range changes {
		if path.Dir(c.Path) == nodedconf.ServicesDir {
			g.Files = append(g.Files, strings.TrimSuffix(path.Base(c.Path), ".conf"))
		}
	}
	return g
}

// concerns takes a service's UNIT, which may lack the suffix, as it may for systemctl.
func (g serviceGate) concerns(unit string) bool {
	return unit != "" && slices.ContainsFunc(g.Units, func(pattern string) bool {
		prefix, suffix, isPattern := strings.Cut(pattern, "*")
		matches := func(name string) bool {
			if isPattern {
				return strings.HasPrefix(name, prefix) && strings.HasSuffix(name, suffix)
			}
			return name == pattern
		}
		return matches(unit) || matches(unit+".service")
	})
}

// interrupted returns the IDs of the services that the trial may stop. A container's are left
// out: boxd drains them if it is told to stop that container.
func (g serviceGate) interrupted(results []drainer.Result) (ids []string) {
	for _, r := range results {
		if r.Kind != drainer.Service || r.Container {
			continue
		}
		ownerUnknown := r.Unit == "" && g.Interrupts
		if ownerUnknown || g.concerns(r.Unit) {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

// judge returns the first reason not to keep the trial's config.
func (g serviceGate) judge(now []drainer.Result) error {
	before := g.excuses(now)
	for _, r := range now {
		if before.IsWorse(resultKeyOf(r), baseline.Of(r.Problem == "")) && !g.isUnused(r, now) {
			return describe(r)
		}
	}
	for _, old := range g.Before {
		_, exists := find(now, old)
		worked := old.Kind == drainer.Service && old.Problem == ""
		if worked && !exists && !g.mayRemove(old, now) {
			return errcode.Cause{Service: cmp.Or(old.Port.Service, old.Name)}.Mark(fmt.Errorf("service %s is no longer registered", old.Name))
		}
	}
	return nil
}

// excuses covers what did not work before the trial, and what the trial does not change. Otherwise one broken service would
// block every revision, also those of other groups.
func (g serviceGate) excuses(now []drainer.Result) baseline.Baseline[resultKey] {
	var excused []resultKey
	for _, r := range now {
		old, existed := find(g.Before, r)
		isSame := existed && old.Version == r.Version && !g.concerns(r.Unit)
		worked := existed && old.Problem == ""
		// A container that keeps crashing gets a new Version at each start, and has no service in between.
		if !worked && (isSame || slices.Contains(g.untouched, r.ID)) {
			excused = append(excused, resultKeyOf(r))
		}
	}
	return baseline.Excusing(excused...)
}

// noteRecoveries ends the excuses of what works now, and reports whether there were any.
func (g serviceGate) noteRecoveries(now []drainer.Result) (hasRecovered bool) {
	for i, old := range g.Before {
		r, exists := find(now, old)
		if exists && old.Problem != "" && r.Problem == "" {
			g.Before[i].Problem, hasRecovered = "", true
		}
	}
	return hasRecovered
}

// mayRemove reports whether the trial can have taken a service away on purpose. If a unit has
// failed instead, the check of the units says so.
func (g serviceGate) mayRemove(service drainer.Result, now []drainer.Result) bool {
	switch {
	case slices.Contains(g.Files, service.ID), g.becameStandby(now), g.Projects && service.Container:
		return true
	case !g.Interrupts:
		return false
	case service.Container:
		return g.Removes || g.hasSuccessor(service, now)
	}
	return service.Process || g.concerns(service.Unit)
}

// becameStandby reports whether the units of a lock have left the node during the trial, with their services.
func (g serviceGate) becameStandby(now []drainer.Result) bool {
	return slices.ContainsFunc(now, func(r drainer.Result) bool {
		old, _ := find(g.Before, r)
		return r.Standby && !old.Standby
	})
}

// hasSuccessor reports whether something has taken the place of a container's service. Until
// then a unit with `docker run` is active, but may still be pulling its image.
func (g serviceGate) hasSuccessor(service drainer.Result, now []drainer.Result) bool {
	container, _, _ := strings.Cut(service.ID, ":")
	return slices.ContainsFunc(now, func(r drainer.Result) bool {
		_, existed := find(g.Before, r)
		switch r.Kind {
		case drainer.Container:
			return r.ID == container || !existed
		case drainer.Service:
			return r.Name == service.Name && !existed
		}
		return false
	})
}

// regression returns the first service or template that worked before the trial, and fails now.
func (g serviceGate) regression(now []drainer.Result) error {
	for _, r := range now {
		old, existed := find(g.Before, r)
		if existed && old.Problem == "" && r.Problem != "" {
			return describe(r)
		}
	}
	return nil
}

// A resultKey is the same for all results about one thing.
type resultKey struct {
	kind drainer.Kind
	id   string
}

func resultKeyOf(r drainer.Result) resultKey { return resultKey{r.Kind, r.ID} }

func find(results []drainer.Result, like drainer.Result) (drainer.Result, bool) {
	return lists.Find(results, func(r drainer.Result) bool { return resultKeyOf(r) == resultKeyOf(like) })
}

func describe(r drainer.Result) error {
	switch r.Kind {
	case drainer.Service:
		err := errcode.Cause{Service: cmp.Or(r.Port.Service, r.Name)}.Mark(fmt.Errorf("service %s fails its check: %s", r.Name, r.Problem))
		if r.Presumed || r.Container && r.Group == "" {
			return fmt.Errorf("%w; look for the cause in its log; only if nothing should listen on that port, the label io.corebox.service.PORT.ignore=true exempts it", err)
		}
		return err
	case drainer.Template:
		return fmt.Errorf("template %s: %s", strings.TrimSuffix(path.Base(r.ID), ".conf"), r.Problem)
	}
	return fmt.Errorf("%s: %s", r.ID, r.Problem)
}
