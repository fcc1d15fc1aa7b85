package decide

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// An updatePlanner decides what happens to the containers of each requested service.
type updatePlanner struct {
	facts        *state.Facts
	record       *state.Record
	request      *request
	containers   *containerView
	ops          *operationList
	comparison   *comparer
	migrations   *migrationGuard
	places       *placeFinder
	renames      *renameFinder
	files        *fileGuard
	losses       *lossGuard
	sharing      *sharingGuard
	irreversible *irreversibleGuard
	adoption     *adoptionPlanner
	networks     *networkPlanner
	images       *imagePlanner
	steps        *stepWriter
	removal      *removalPlanner
}

// bringUp plans the networks and the containers of the requested services.
func (p *updatePlanner) bringUp() {
	removals := len(p.ops.prepare)
	p.networks.planNetworks()
	actions := map[string]project.Action{}
	ordered := p.request.inOrder()
	for _, s := range slices.Backward(ordered) { // a client stops BEFORE its database
		if p.removal.keepsContainers(s) {
			p.removal.stopOnly(s)
		}
	}
	for _, s := range slices.DeleteFunc(ordered, p.removal.keepsContainers) {
		u, isNeeded := p.update(s, actions)
		if !isNeeded {
			u.Step = project.Step{Action: project.Keep, Data: u.Step.Data}
			p.steps.show(s.Name, u.Step, u.Order)
			p.steps.checkEdits(u)
			continue
		}
		actions[s.Name] = u.Step.Action
		p.ops.updates = append(p.ops.updates, u)
	}
	rehearsals := p.irreversible.putLast()
	for _, u := range p.ops.updates {
		p.steps.show(u.Service.Name, u.Step, u.Order)
		if p.request.changes(u.Service) {
			p.irreversible.checkAgreement(u)
			p.steps.checkTraffic(u, actions)
		}
	}
	harmless := append([]Operation{Define{p.networks.kept}}, rehearsals...)
	switch {
	case p.request.Purpose == spec.Trial:
		p.ops.prepare = append(harmless, p.ops.prepare...)
	case p.request.goesBack(), len(p.ops.updates) > 0: // whatever else fails, a service that has moved away must not go on here
		p.ops.prepare = slices.Insert(p.ops.prepare, removals, harmless...)
	default: // there is nothing to repair
		p.images.makeRoom()
		return
	}
	p.images.noteFailedImages()
	p.images.noteImages()
	if !p.migrations.outlastsMigrations() {
		p.ops.finish = append(p.ops.finish, p.images.forgetImages(state.KeptRevisions), Sweep{})
	}
}

// update takes the actions of the services that come before this service, and have updates.
func (p *updatePlanner) update(s spec.Service, actions map[string]project.Action) (u Update, isNeeded bool) {
	u = Update{Service: s, Fingerprint: p.comparison.fingerprint(s), Order: p.orderOf(s)}
	if !s.IsStopped() {
		u.Obstacle = p.losses.lostVolume(s)
	}
	u.Step.Data = p.steps.describeData(s)
	if !p.isDue(s, actions) {
		return u, false
	}
	worked := slices.Contains(p.record.Trial.Healthy, s.Name)
	maySuffer := p.request.Partial && !slices.ContainsFunc(p.request.Services, p.request.changes) // until what the turn stops runs elsewhere
	u.IsOptional = p.request.Purpose == spec.Trial && !s.Changed && (!worked || maySuffer)
	if p.facts.Hold.Has(s.Name) {
		u.Obstacle = ErrHeld.Error()
	}
	p.planStops(&u, actions)
	p.planReplicas(&u)
	p.steps.classify(&u, actions)
	p.adoption.planTakeover(&u)
	p.irreversible.mark(&u)
	if u.Step.Action == project.Keep && !p.comparison.needsComparison(s) {
		return u, false
	}
	succeedsProtected := slices.ContainsFunc(p.containers.remaining, func(c *state.Container) bool { return p.renames.isOtherName(s, c) }) // unprotected predecessors are removed by now
	if p.migrations.isProtected(s.Name) || succeedsProtected {
		if u.Step.Action != project.Keep {
			p.migrations.postpone()
		}
		return u, false
	}
	for _, d := range s.Dependencies {
		if actions[d.Name] != "" {
			u.After = append(u.After, d.Name)
		}
		w, isHere := p.facts.Wants[d.Name] // the rollout has waited for what runs on other nodes
		canBeHealthy := isHere && !w.StandsBy && !w.IsHeld
		waits := p.request.changes(s) || u.Step.Action != project.Keep && !u.IsOptional
		if d.NeedsHealth() && canBeHealthy && waits {
			u.Awaits = append(u.Awaits, d)
		}
	}
	return u, true
}

// isDue reports whether the purpose concerns a service at all.
func (p *updatePlanner) isDue(s spec.Service, actions map[string]project.Action) bool {
	w := p.facts.Wants[s.Name]
	switch {
	case s.Once:
		hasRun := p.comparison.isCurrent(s) && p.comparison.hasCompleted(s) // before a crash of this trial
		return p.request.changes(s) && !hasRun
	case p.facts.Hold.Has(s.Name):
		return p.request.changes(s)
	case isTrying(p.record) && slices.Contains(p.record.Transaction.Resting, s.Name):
		return false
	case p.request.Purpose == spec.Boot && w.MayEnd && p.facts.Booted[s.Name]:
		return !p.comparison.hasCompleted(s)
	case p.request.Purpose == spec.Trial, p.request.goesBack(), p.record.Transaction.Step == state.Returning:
		return true
	}
	losesHost := slices.ContainsFunc(s.Hosts, func(host string) bool { return actions[host] != "" }) && !hasFinding(p.facts.Status, s, condition.Ended)
	return NeedsRepair(p.facts.Status, p.request.Purpose, s) || p.containers.losesContainers(s.Name) || losesHost
}

// NeedsRepair reports whether a Recreate or a Repair has a reason in a service itself.
func NeedsRepair(status state.Status, purpose spec.Purpose, s spec.Service) bool {
	isStarted := purpose == spec.Repair && hasFinding(status, s, condition.Ended)
	return !s.Once && (isStarted || hasFinding(status, s, condition.Missing))
}

func hasFinding(status state.Status, s spec.Service, kind condition.Kind) bool {
	return slices.ContainsFunc(status.Wants[s.Name].Compare(status.Engine), func(f condition.Finding) bool { return f.Kind == kind })
}

// orderOf is AtOnce where two versions must not run together. The revision of the containers that the
// service has may have had data or standbys too.
func (p *updatePlanner) orderOf(s spec.Service) spec.Order {
	own := p.containers.remaining.Of(s.Name)
	hadData := slices.ContainsFunc(p.facts.Record.Data[s.Name].Places, func(place spec.MountedPlace) bool {
		isOfNode := place.Volume == "" && place.Shipped == "" && project.IsSystemPath(place.Source)
		return !place.ReadOnly && !isOfNode
	})
	hadLock := slices.ContainsFunc(own, func(c *state.Container) bool { return c.HasLock })
	if len(s.Data) > 0 || s.Once || s.Lock != nil || hadData || hadLock || len(own.Active()) == 0 {
		return spec.AtOnce
	}
	return s.Order
}

// planStops finds the containers that must stop before the service's successors are even created.
func (p *updatePlanner) planStops(u *Update, actions map[string]project.Action) {
	s := u.Service
	u.Claims = p.sharing.newToGroup(s)
	u.Confirms = len(s.Files) > 0 || len(u.Claims) > 0
	if p.files.changesWritableFiles(s) || p.networks.knowsOldAddress(s) {
		u.Stop = p.containers.activeOf(s.Name)
	}
	if p.request.changes(s) && !s.Consent.EmptyVolumes {
		for _, l := range p.losses.leftBehind(s) { // they are empty, but only AFTER the stop is that final
			u.Stop = slices.Concat(u.Stop, p.containers.activeOf(l.owner), p.adoption.donors(s).Active())
			u.Confirms = true
		}
	}
	host, isGuest := strings.CutPrefix(s.NetworkMode, "service:")
	if !isGuest || s.Lock != nil {
		return
	}
	for _, c := range p.containers.remaining.Of(s.Name).Active() { // it stays in the network namespace that its host has left
		isStranded := slices.ContainsFunc(p.containers.remaining.Of(host).Active(), func(h *state.Container) bool { return h.StartedAt.After(c.StartedAt) })
		if isStranded || actions[host] == project.Start {
			u.Stop = append(u.Stop, c)
		}
	}
}

// planReplicas removes the surplus replicas, and gives each remaining replica its anonymous volumes. Compose hands
// the volumes from a container to its successor, but a failed revision or a prune may have removed that container.
func (p *updatePlanner) planReplicas(u *Update) {
	s := u.Service
	own := p.containers.remaining.Of(s.Name)
	slices.SortFunc(own, func(a, b *state.Container) int {
		return cmp.Or(len(a.Number)-len(b.Number), strings.Compare(a.Number, b.Number))
	})
	if len(own) > s.Replicas {
		own, u.Remove = own[:s.Replicas], own[s.Replicas:]
	}
	u.Inherit = state.Volumes{}
	missing := s.Replicas - len(own)
	for i := range s.Replicas {
		number := strconv.Itoa(i + 1)
		mounts := p.places.inheritance(s, number)
		u.Inherit[number] = mounts
		at := slices.IndexFunc(own, func(c *state.Container) bool { return c.Number == number })
		switch {
		case len(mounts) == 0, at < 0 && missing == 0, at >= 0 && own[at].HasMounts(mounts):
			continue
		case at < 0:
			missing--
		default:
			u.Remove = append(u.Remove, own[at])
		}
		u.Revive = append(u.Revive, number)
	}
	w := p.facts.Wants[s.Name]
	u.Force = slices.ContainsFunc(p.facts.Engine.Containers, func(c container.InspectResponse) bool { // Compose looks only at the containers that run
		return own.Find(c.ID) != nil && w.Detached(c, p.facts.Engine.Networks) != ""
	})
}
