package decide

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A stepWriter says what people are shown of a plan.
type stepWriter struct {
	facts      *state.Facts
	request    *request
	report     *report
	containers *containerView
	comparison *comparer
	places     *placeFinder
	networks   *networkPlanner

	shown []project.PlannedStep
}

// classify sets the action of an update, and whether it has downtime.
func (w *stepWriter) classify(u *Update, actions map[string]project.Action) {
	s := u.Service
	own := w.containers.remaining.Of(s.Name)
	losesHost := slices.ContainsFunc(s.Hosts, func(host string) bool { return actions[host] == project.Replace || actions[host] == project.Create })
	lacksVolumes := len(u.Remove) > max(0, len(own)-s.Replicas)
	isStopped := s.Lock == nil && len(own.Active()) < len(own) // a standby's unit starts it
	switch {
	case s.Once:
		u.Step.Action = project.Migrate
	case w.containers.losesContainers(s.Name):
		u.Step.Action = project.Replace
	case len(own) == 0 && s.Replicas == 0 && !w.request.changes(s):
		u.Step.Action = project.Keep
	case len(own) == 0:
		u.Step.Action = project.Create
	case !w.comparison.isCurrent(s), u.Force, losesHost, lacksVolumes:
		u.Step.Action = project.Replace
	case len(own) != s.Replicas:
		u.Step.Action = project.Scale
	case isStopped, len(u.Stop) > 0:
		u.Step.Action = project.Start
	default:
		u.Step.Action = project.Keep
	}
	anotherServes := u.Order == spec.StartFirst || u.Order == spec.OneByOne && min(len(own.Active()), s.Replicas) > 1
	stops := u.Step.Action == project.Replace && !anotherServes || len(u.Stop) > 0 || s.Replicas == 0
	u.Step.Downtime = stops && len(w.facts.Containers.Of(s.Name).Active()) > 0
}

func (w *stepWriter) describeData(s spec.Service) (all []project.Data) {
	if !w.request.Preview {
		return nil
	}
	requested, _ := w.facts.Find(s.Name) // whose names count, also for a place that is adopted or inherited
	for _, place := range w.places.of(s) {
		if w.places.isWritten(place) || !place.ReadOnly {
			all = append(all, w.describe(requested, place))
		}
	}
	return all
}

// describe names a place as a definition of its service names the mount at that target.
func (w *stepWriter) describe(s spec.Service, place spec.MountedPlace) project.Data {
	named := place
	if m, isMounted := s.MountAt(place.Target); isMounted && (m.Kind == spec.Named || m.Kind == spec.Inherited) {
		named = m.MountedPlace
	}
	d := project.Data{Name: s.DataName(named), Target: place.Target, ReadOnly: place.ReadOnly, Written: w.places.isWritten(place)}
	if name := s.DataName(place); name != d.Name {
		d.RealName = name
	}
	return d
}

// describeLeft returns project.Step.Leaves. It goes by the record as it was BEFORE the plan gave anything up.
func (w *stepWriter) describeLeft(service string) (all []project.Data) {
	if !w.request.Preview || w.request.Leaving[service].Arriving {
		return nil
	}
	left := state.Without(w.facts.Record.Data[service].Places, func(place spec.MountedPlace) bool {
		return slices.ContainsFunc(w.request.Services, func(s spec.Service) bool { return writes(w.places.of(s), place) })
	})
	if s, stays := w.request.Find(service); stays {
		left = nil
		for _, l := range newPlanner(w.facts).losses.leftBehind(s) {
			if l.owner == service {
				left = append(left, l.MountedPlace)
			}
		}
	}
	for _, place := range left {
		if w.places.isWritten(place) {
			all = append(all, w.describe(w.facts.Definition(service), place))
		}
	}
	return all
}

func (w *stepWriter) show(service string, step project.Step, order spec.Order) {
	step.Leaves = w.describeLeft(service)
	checkStray(w.facts, w.report, service)
	text := describeAction(step.Action, order)
	s, _ := w.facts.Find(service)
	switch {
	case step.Action == project.Scale && s.IsStopped():
		text = "is stopped"
	case step.Downtime && step.Action != project.Remove:
		text += ", with downtime"
	}
	isOnACopy := s.Consent.Arriving && !s.Once // and what that replaces is kept
	if step.Irreversible != "" && !isOnACopy {
		text += project.CannotBeUndone + step.Irreversible
	}
	w.shown = append(w.shown, project.PlannedStep{Service: service, Text: text, Step: &step})
}

func describeAction(action project.Action, order spec.Order) string {
	texts := map[project.Action]string{
		project.Create:  "is created",
		project.Start:   "is started again",
		project.Scale:   "gets another number of containers",
		project.Replace: [...]string{spec.AtOnce: "is replaced", spec.OneByOne: "is replaced one container at a time", spec.StartFirst: "is replaced once its successor serves"}[order],
		project.Migrate: "runs once",
		project.Adopt:   "is taken over",
		project.Remove:  "is removed",
	}
	return cmp.Or(texts[action], "stays as it is")
}

// checkEdits warns of what was changed by hand in a container that stays. Compose does not notice that.
func (w *stepWriter) checkEdits(u Update) {
	if !w.request.Preview || u.Step.Action == project.Replace || u.Step.Action == project.Migrate {
		return
	}
	const text = "keeps what 'docker %s' did to the container %s; if you remove that container, the node creates it from the file again"
	s := u.Service
	for _, c := range w.containers.remaining.Of(s.Name) {
		name := cmp.Or(s.ContainerName, w.facts.Local.Group+"-"+s.Name+"-"+c.Number)
		isSuccessor := strings.HasSuffix(c.Name, "_"+name)
		if c.Name != name && !isSuccessor {
			w.report.warnf(s.Name, text, "rename", c.Name)
		}
		if c.WasUpdated {
			w.report.warnf(s.Name, text, "update", c.Name)
		}
	}
}

// checkTraffic warns where requests may be lost although the file asks for no downtime.
func (w *stepWriter) checkTraffic(u Update, actions map[string]project.Action) {
	s, own := u.Service, w.facts.Containers.Of(u.Service.Name).Active()
	for _, other := range w.request.Services {
		stays := cmp.Or(actions[other.Name], project.Keep) == project.Keep && len(w.containers.activeOf(other.Name)) > 0
		if other.DependsOn(s.Name) && stays && len(own) > s.Replicas {
			w.report.warnf(s.Name, "loses containers whose addresses service %s may have resolved once; if so, give its depends_on 'restart: true'", other.Name)
		}
	}
	if name := w.networks.inheritedName(s); name != "" {
		w.report.warnf(s.Name, "takes the name %s to another address; what depends on it is restarted, and any other proxy that resolves names once needs a restart", name)
	}
	if files := w.facts.Rewritten[s.Name]; len(files) > 0 && len(own) > 0 && !u.Step.Downtime {
		w.report.warnf(s.Name, "sees the change of %s at once, also in its old container, and until the revert if the deploy fails; to avoid that, put the files into the image", describeFiles(files))
	}
	if s.Order != spec.StartFirst || u.Step.Action != project.Replace || len(own) == 0 {
		return
	}
	const risk = "may lose requests in spite of start-first, because "
	hasCheck := s.HasHealthcheck || own[0].Health != nil // the next image may not be here yet
	hasPort := slices.ContainsFunc(s.Ports, func(port spec.Port) bool { return port.Protocol == "tcp" })
	leavesNetwork := s.NetworkMode == "" && slices.ContainsFunc(own[0].Networks, func(name string) bool { return !isOn(s, name) })
	switch {
	case u.Step.Downtime:
		w.report.warnf(s.Name, risk+"it has to stop first this time: its network is replaced, or it had data or standbys")
	case leavesNetwork:
		w.report.warnf(s.Name, risk+"it leaves a network")
	case !hasCheck && !hasPort:
		w.report.warnf(s.Name, risk+"nothing says when it is ready; give it a healthcheck")
	case s.StopGrace() < time.Second:
		w.report.warnf(s.Name, risk+"its stop_grace_period leaves open connections no time")
	}
}
