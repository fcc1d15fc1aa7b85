package plan

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/application/internal/judge"
	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
	"github.com/corebox-os/corebox/pkg/internal/cluster/condition"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// bringUp plans the networks and the containers of the requested services.
func (p *planner) bringUp() {
	removals := len(p.Prepare)
	p.planNetworks()
	actions := map[string]project.Action{}
	ordered := p.inOrder()
	for _, s := range slices.Backward(ordered) { // a client stops BEFORE its database
		if p.keepsContainers(s) {
			p.stopOnly(s)
		}
	}
	for _, s := range slices.DeleteFunc(ordered, p.keepsContainers) {
		u, isNeeded := p.update(s, actions)
		if !isNeeded {
			u.Step = project.Step{Action: project.Keep, Data: u.Step.Data}
			p.show(s.Name, u.Step, u.Order)
			p.checkEdits(u)
			continue
		}
		actions[s.Name] = u.Step.Action
		p.Updates = append(p.Updates, u)
	}
	rehearsals := p.putIrreversibleLast()
	for _, u := range p.Updates {
		p.show(u.Service.Name, u.Step, u.Order)
		if p.changes(u.Service) {
			p.checkAgreement(u)
			p.checkTraffic(u, actions)
		}
	}
	harmless := append([]Operation{Define{p.keptNetworks}}, rehearsals...)
	switch {
	case p.Purpose == spec.Trial:
		p.Prepare = append(harmless, p.Prepare...)
	case p.goesBack(), len(p.Updates) > 0: // whatever else fails, a service that has moved away must not go on here
		p.Prepare = slices.Insert(p.Prepare, removals, harmless...)
	default: // there is nothing to repair
		p.makeRoom()
		return
	}
	p.noteFailedImages()
	p.noteImages()
	if !p.outlastsMigrations() {
		p.Finish = append(p.Finish, p.forgetImages(state.KeptRevisions), Sweep{})
	}
}

// inOrder returns each service after those that it depends on.
func (p *planner) inOrder() []spec.Service {
	ordered := make([]spec.Service, 0, len(p.Services))
	seen := map[string]bool{}
	var visit func(name string)
	visit = func(name string) {
		s, isWanted := p.Find(name)
		if !isWanted || seen[name] {
			return
		}
		seen[name] = true
		for _, d := range s.Dependencies {
			visit(d.Name)
		}
		ordered = append(ordered, s)
	}
	for _, s := range p.Services {
		visit(s.Name)
	}
	return ordered
}

// update takes the actions of the services that come before this one, and have updates.
func (p *planner) update(s spec.Service, actions map[string]project.Action) (u Update, isNeeded bool) {
	u = Update{Service: s, Fingerprint: p.fingerprint(s), Order: p.orderOf(s)}
	if !s.IsStopped() {
		u.Obstacle = p.lostVolume(s)
	}
	u.Step.Data = p.describeData(s)
	if !p.isDue(s, actions) {
		return u, false
	}
	worked := slices.Contains(p.Record.Trial.Healthy, s.Name)
	maySuffer := p.Partial && !slices.ContainsFunc(p.Services, p.changes) // until what the turn stops runs elsewhere
	u.IsOptional = p.Purpose == spec.Trial && !s.Changed && (!worked || maySuffer)
	if p.facts.Hold.Has(s.Name) {
		u.Obstacle = ErrHeld.Error()
	}
	p.planStops(&u, actions)
	p.planReplicas(&u)
	p.classify(&u, actions)
	p.planTakeover(&u)
	p.markIrreversible(&u)
	if u.Step.Action == project.Keep && !p.needsComparison(s) {
		return u, false
	}
	succeedsProtected := slices.ContainsFunc(p.containers, func(c *state.Container) bool { return p.isOtherName(s, c) }) // the others are removed by now
	if p.isProtected(s.Name) || succeedsProtected {
		if u.Step.Action != project.Keep {
			p.postpone()
		}
		return u, false
	}
	for _, d := range s.Dependencies {
		if actions[d.Name] != "" {
			u.After = append(u.After, d.Name)
		}
		w, isHere := p.facts.Wants[d.Name] // the rollout has waited for what runs on other nodes
		canBeHealthy := isHere && !w.StandsBy && !w.IsHeld
		waits := p.changes(s) || u.Step.Action != project.Keep && !u.IsOptional
		if d.NeedsHealth() && canBeHealthy && waits {
			u.Awaits = append(u.Awaits, d)
		}
	}
	return u, true
}

// isDue reports whether the purpose concerns a service at all.
func (p *planner) isDue(s spec.Service, actions map[string]project.Action) bool {
	w := p.facts.Wants[s.Name]
	switch {
	case s.Once:
		hasRun := p.isCurrent(s) && p.hasCompleted(s) // before a crash of this trial
		return p.changes(s) && !hasRun
	case p.facts.Hold.Has(s.Name):
		return p.changes(s)
	case p.Purpose == spec.Boot && w.MayEnd && p.facts.Booted[s.Name]:
		return !p.hasCompleted(s)
	case p.Purpose == spec.Trial, p.goesBack():
		return true
	}
	losesHost := slices.ContainsFunc(s.Hosts, func(host string) bool { return actions[host] != "" }) && !hasFinding(p.facts.Status, s, condition.Ended)
	return NeedsRepair(p.facts.Status, p.Purpose, s) || p.losesContainers(s.Name) || losesHost
}

// NeedsRepair reports whether a Recreate or a Repair has a reason in a service itself.
func NeedsRepair(status state.Status, purpose spec.Purpose, s spec.Service) bool {
	isStarted := purpose == spec.Repair && hasFinding(status, s, condition.Ended)
	return !s.Once && (isStarted || hasFinding(status, s, condition.Missing))
}

func hasFinding(status state.Status, s spec.Service, kind condition.Kind) bool {
	return slices.ContainsFunc(status.Wants[s.Name].Compare(status.Engine), func(f condition.Finding) bool { return f.Kind == kind })
}

func (p *planner) hasCompleted(s spec.Service) bool {
	return judge.Completed(p.facts.Status, s.Name).Problem == ""
}

// losesContainers reports whether Prepare removes some of a service.
func (p *planner) losesContainers(service string) bool {
	return len(p.containers.Of(service)) < len(p.facts.Containers.Of(service))
}

// fingerprint changes with all that replaces a service's containers, except for its image and its hosts.
func (p *planner) fingerprint(s spec.Service) string {
	inputs := []string{s.Digest, strconv.FormatBool(s.Balanced)}
	if s.Once {
		inputs = append(inputs, p.Document)
	}
	for _, place := range s.Redirected {
		inputs = append(inputs, place.Target, place.Location)
	}
	for _, d := range s.Dependencies {
		if other, isHere := p.Find(d.Name); isHere && d.Restart {
			inputs = append(inputs, other.Digest, other.Image.Name, strconv.Itoa(other.Replicas))
		}
	}
	return strings.Join(inputs, " ")
}

// isRecorded reports whether the record says what a service's containers were made from. Those of release 0.5.0 are not.
func (p *planner) isRecorded(s spec.Service) bool {
	hash := p.Record.Runs[s.Name].ConfigHash
	return !slices.ContainsFunc(p.containers.Of(s.Name), func(c *state.Container) bool { return c.ConfigHash != hash })
}

// isCurrent reports whether a service's containers are expected to stay.
func (p *planner) isCurrent(s spec.Service) bool {
	if slices.ContainsFunc(p.containers.Of(s.Name), func(c *state.Container) bool { return !c.Image.Is(s.Image) }) {
		return false
	}
	if !p.isRecorded(s) {
		return !p.changes(s)
	}
	return p.Record.Runs[s.Name].Fingerprint == p.fingerprint(s)
}

// needsComparison reports whether a service that is expected to stay gets an update all the same. That delivers
// its files, and Compose replaces its containers only if their config differs.
func (p *planner) needsComparison(s spec.Service) bool {
	restartsWithOthers := slices.ContainsFunc(s.Dependencies, func(d spec.Dependency) bool { return d.Restart })
	refersToOthers := len(s.Hosts) > 0 || s.HasLinks || restartsWithOthers
	takesBackFiles := p.goesBack() && len(s.Files) > 0
	hasOnlyResources := s.Replicas == 0 // a job, whose network a prune may have removed
	return p.changes(s) || !p.isRecorded(s) || refersToOthers || takesBackFiles || hasOnlyResources
}

// orderOf is AtOnce where two versions must not run together. The revision of the containers that the
// service has may have had data or standbys too.
func (p *planner) orderOf(s spec.Service) spec.Order {
	own := p.containers.Of(s.Name)
	hadData := slices.ContainsFunc(p.facts.Record.Data[s.Name].Places, func(place spec.Place) bool {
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
func (p *planner) planStops(u *Update, actions map[string]project.Action) {
	s := u.Service
	u.Claims = p.newToGroup(s)
	u.Confirms = len(s.Files) > 0 || len(u.Claims) > 0
	if p.changesWritableFiles(s) || p.knowsOldAddress(s) {
		u.Stop = p.active(s.Name)
	}
	if p.changes(s) && !s.Consent.EmptyVolumes {
		for _, l := range p.leftBehind(s) { // they are empty, but only AFTER the stop is that final
			u.Stop = slices.Concat(u.Stop, p.active(l.owner), p.donors(s).Active())
			u.Confirms = true
		}
	}
	host, isGuest := strings.CutPrefix(s.NetworkMode, "service:")
	if !isGuest || s.Lock != nil {
		return
	}
	for _, c := range p.containers.Of(s.Name).Active() { // it stays in the network namespace that its host has left
		isStranded := slices.ContainsFunc(p.containers.Of(host).Active(), func(h *state.Container) bool { return h.StartedAt.After(c.StartedAt) })
		if isStranded || actions[host] == project.Start {
			u.Stop = append(u.Stop, c)
		}
	}
}

// planReplicas removes those that are too many, and gives each of the others its anonymous volumes. Compose hands
// those from a container to its successor, but a failed revision or a prune may have removed that container.
func (p *planner) planReplicas(u *Update) {
	s := u.Service
	own := p.containers.Of(s.Name)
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
		mounts := p.inheritance(s, number)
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
	u.Force = slices.ContainsFunc(p.facts.Engine.Containers, func(c container.InspectResponse) bool { // Compose looks only at those that run
		return own.Find(c.ID) != nil && w.Detached(c, p.facts.Engine.Networks) != ""
	})
}

// inheritance returns what a replica should find at its anonymous targets.
func (p *planner) inheritance(s spec.Service, number string) (mounts []mount.Mount) {
	for _, m := range s.Mounts {
		if m.Kind != spec.Inherited {
			continue
		}
		next := mount.Mount{Type: mount.TypeVolume, Source: p.Record.Volumes[s.Name].At(number, m.Target), Target: m.Target, ReadOnly: m.ReadOnly}
		switch named, found := p.inheritedByName(s, m.Target); {
		case !found:
		case named.Volume != "":
			next.Source = named.Volume
		default:
			next.Type, next.Source = mount.TypeBind, named.Source
		}
		if next.Source != "" {
			mounts = append(mounts, next)
		}
	}
	return mounts
}

// inheritedByName returns what an earlier revision has mounted at an anonymous target. Compose hands that on too.
// While it is empty, the service gets its own last anonymous volume instead, unless its definition has started on it already.
func (p *planner) inheritedByName(s spec.Service, target string) (spec.Place, bool) {
	if slices.ContainsFunc(s.Redirected, func(kept spec.Place) bool { return kept.Target == target }) {
		return spec.Place{}, false
	}
	for _, old := range p.Record.Data[s.Name].Places {
		if old.Target != target || old.IsAnonymous() {
			continue
		}
		restore := p.Record.Restores[s.Name].InEffect()
		isRestored := restore != nil && restore.Covers(old.Location) // also from an empty snapshot
		isInUse := slices.ContainsFunc(p.facts.Containers.Of(s.Name), func(c *state.Container) bool { return c.HasStarted && writes(c.Mounts, old) })
		hasChosen := isInUse && p.Record.Runs[s.Name].Fingerprint == p.fingerprint(s)
		hasChoice := p.Record.Volumes[s.Name].At("1", target) != "" && !isRestored && !hasChosen
		if !hasChoice || !p.staysEmpty(loss{old, s.Name}) {
			return old, true
		}
	}
	return spec.Place{}, false
}
