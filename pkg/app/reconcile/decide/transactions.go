package decide

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A transactionPlanner surrounds the trial of a project.Transaction with the steps of state.Transaction. The services are
// replaced, and brought back, by the same plans as in any trial. See docs/adr/0213-transactions.md.
type transactionPlanner struct {
	facts      *state.Facts
	record     *state.Record
	request    *request
	report     *report
	containers *containerView
	ops        *operationList
	places     *placeFinder
}

// endsEarlier plans what the recorded transaction needs before all else, and reports whether it needs anything.
func (p *transactionPlanner) endsEarlier() bool {
	t := p.record.Transaction
	isOwn := t.IsOf(p.facts.Request)
	switch {
	case p.request.Preview:
		p.foreseeEnd()
		return false
	case t.Step == state.Committed, p.facts.Entrance.IsClosed && !t.IsOpen():
		p.commit()
	case p.request.Purpose == spec.Trial:
		return p.checkTrial(isOwn)
	case !t.IsOpen(), t.Step == state.Returning:
		return false
	case isOwn && t.MayGoOn(): // outside a trial, the node has only assignments that were confirmed
		p.commit()
	case t.Step == state.Closing:
		p.record.Transaction.Step, p.record.Transaction.Before = state.Returning, nil
		return false
	default:
		p.rollBack(nil)
	}
	return true
}

// foreseeEnd has a preview plan for the data of the old version. Another revision ends the transaction before its own turn.
func (p *transactionPlanner) foreseeEnd() {
	t := p.record.Transaction
	bringsData := slices.ContainsFunc(p.request.Services, func(s spec.Service) bool { return s.Consent.Arriving })
	if t.Step == state.RollingBack && !p.givesUp() && !bringsData {
		p.refuseChange()
	}
	if t.Before != nil && !p.givesUp() {
		p.record.NoteRollBack(state.WayBack{})
		p.containers.remaining = p.containers.remaining.Where(func(c *state.Container) bool { // the way back aborts a migration
			return !slices.Contains(t.Changed, c.Service) || !health.IsMigrating(c, p.record.Runs[c.Service], p.facts.Now)
		})
	}
}

func (p *transactionPlanner) givesUp() bool {
	return slices.ContainsFunc(p.request.Services, func(s spec.Service) bool { return s.Consent.Downgrade })
}

func (p *transactionPlanner) refuseChange() {
	const format = "cannot change before the upgrade to revision %d has gone back; 'appctl status -p %s' says what that waits for, and 'appctl restore -p %[2]s' takes over; " +
		"as a last resort, --no-backup --downgrade %s keeps the data as the failed version has left it"
	t := p.record.Transaction
	p.report.refusef(t.Changed[0], format, t.Revision, p.facts.Local.Group, t.Changed[0])
}

// checkTrial is endsEarlier for a trial. The revert that follows a refusal ends the transaction.
func (p *transactionPlanner) checkTrial(isOwn bool) bool {
	t := p.record.Transaction
	// A migration may not survive a power cut, whatever the next start makes of it.
	isInterrupted := !t.MayGoOn() || t.Step != state.Passed && p.facts.Entrance.HasRebooted
	switch {
	case isOwn && t.Step == state.Undone:
		p.report.refusef(t.Changed[0], "was not upgraded, because its node was interrupted; %s", t.Outcome())
	case isOwn && isInterrupted:
		p.report.refusef(t.Changed[0], "was not upgraded, because its node was interrupted")
	case isOwn:
		return false
	case !t.IsOpen():
		p.record.Transaction = state.Transaction{}
		return false
	case t.Before != nil && len(p.awaitedExchanges()) > 0:
		p.yieldToRestore()
	case p.givesUp():
		p.commit()
		p.ops.prepare = slices.Insert(p.ops.prepare, 0, Operation(ReleaseSavepoint{IsRequired: true}))
	case t.Step == state.Returning && !p.facts.Entrance.IsClosed: // only its clean-up was interrupted
		p.ops.prepare = []Operation{ReleaseSavepoint{}, SetTransaction{}}
	default:
		p.refuseChange()
	}
	return true
}

// commit opens the application with the data that it has.
func (p *transactionPlanner) commit() {
	t := p.record.Transaction
	resting := p.containers.remaining.Where(func(c *state.Container) bool { return slices.Contains(t.Resting, c.Service) && !c.IsActive })
	end := state.Transaction{}
	if t.IsOpen() {
		t.Step, t.Before = state.Committed, nil
	} else {
		end, resting = t, nil
	}
	p.ops.prepare = []Operation{SetTransaction{t}, Open{}, Resume{resting}, RemoveRetired{}, ReleaseSavepoint{}, SetTransaction{end}}
}

// rollBack removes only the new containers. The old ones may have files of their own.
func (p *transactionPlanner) rollBack(except []state.Exchange) {
	t := p.record.Transaction
	if t.Step == state.Passed { // or its turn could go on after a reboot. Otherwise a full disk must not prevent the way back
		t.Step = state.RollingBack
		p.ops.prepare = []Operation{SetTransaction{t}}
	} else {
		p.record.Transaction.Step = state.RollingBack
	}
	places := lists.Map(t.Paths, func(name string) spec.MountedPlace { return spec.MountedPlace{Path: name} })
	own := slices.Concat(p.containers.remaining, p.facts.Others.Where(p.containers.isOwn))
	users := usersOf(own, places)
	isNew := func(c *state.Container) bool {
		if t.Old == nil { // the record is of a release that kept no containers
			return slices.Contains(t.Changed, c.Service)
		}
		return !t.IsOld(c)
	}
	doomed := own.Where(func(c *state.Container) bool {
		usesData := slices.ContainsFunc(users, func(u user) bool { return u.Container == c })
		return usesData || slices.Contains(t.Changed, c.Service) || !c.IsOneOff && isNew(c)
	})
	p.ops.prepare = append(p.ops.prepare, Abort{doomed}) // also those that a boot is about to start
	p.ops.remove(doomed.Where(func(c *state.Container) bool { return !c.IsOneOff && isNew(c) }))
	kept := doomed.Where(func(c *state.Container) bool { return !c.IsOneOff && !isNew(c) })
	p.ops.prepare = append(p.ops.prepare, RollBack{Users: kept, Except: except})
}

// surround takes a trial's whole plan. Until there is a savepoint, it replaces that plan with the way there.
func (p *transactionPlanner) surround() {
	isOrdered := p.request.Purpose == spec.Trial && p.request.Transaction() != project.Transaction{}
	step := p.record.Transaction.Step
	switch {
	case p.request.Purpose == spec.Boot && !p.record.Transaction.IsOpen():
		p.ops.finish = append(p.ops.finish, RemoveRetired{}) // which an earlier boot may have failed at
	case !isOrdered:
	case step == state.Trying, step == state.Passed:
		p.putWorkersLast()
		p.ops.finish = append(p.ops.finish, Judge{})
	case step == state.Closing, len(p.changed()) > 0: // a turn may be repeated after its confirmation
		p.begin()
	}
}

// putWorkersLast starts the changed workers only when all else works. The work that they fetch from outside, or from a queue that
// is only in memory, would not come back with the data.
func (p *transactionPlanner) putWorkersLast() {
	t := p.record.Transaction
	hasQueue := slices.ContainsFunc(p.request.Services, func(s spec.Service) bool {
		return project.IsQueue(s.Name, s.Image.Repository()) && len(p.dataOf(s)) == 0 && !slices.Contains(t.Changed, s.Name)
	})
	var earlier []string
	for i, u := range p.ops.updates {
		isLast := slices.Contains(t.Changed, u.Service.Name) && p.mayBeWorker(u.Service) && !p.isServer(u.Service)
		p.ops.updates[i].AwaitsVerdict, p.ops.updates[i].MayRunCutOff = isLast, isLast && !hasQueue
		if !isLast {
			earlier = append(earlier, u.Service.Name)
		}
	}
	isFirst := true
	for i, u := range p.ops.updates {
		if !u.AwaitsVerdict {
			continue
		}
		p.ops.updates[i].After, p.ops.updates[i].JudgesServers = earlier, isFirst
		if isFirst {
			earlier, isFirst = []string{u.Service.Name}, false
		}
	}
}

// isServer goes by what a service did before the transaction. If it did not run, its image has to declare a port, and be its own:
// a worker mostly has the image of a site.
func (p *transactionPlanner) isServer(s spec.Service) bool {
	if before, hasRun := p.record.Transaction.Served[s.Name]; hasRun {
		return before.IsServer && (!before.IsUndeclared || !p.hasImageOfSite(s))
	}
	sharesImage := slices.ContainsFunc(p.request.Services, func(other spec.Service) bool { return other.Name != s.Name && other.Image.Is(s.Image) })
	return len(s.Exposed) > 0 || s.ImageHasPorts && !sharesImage
}

// hasImageOfSite reports whether another service with the same image serves on a port that is declared, or has a domain.
func (p *transactionPlanner) hasImageOfSite(s spec.Service) bool {
	return slices.ContainsFunc(p.request.Services, func(other spec.Service) bool {
		served := p.record.Transaction.Served[other.Name]
		isSite := served.IsServer && (!served.IsUndeclared || len(other.Routes) > 0)
		return other.Name != s.Name && other.Image.Is(s.Image) && isSite && len(s.Routes) == 0
	})
}

func isStore(service string, image spec.Image) bool {
	return project.IsQueue(service, image.Repository()) || project.RoleOf(service, image.Repository(), nil) == project.DatabaseRole
}

// mayBeWorker reports whether nobody waits for a service, or connects to it, as far as the definitions tell.
func (p *transactionPlanner) mayBeWorker(s spec.Service) bool {
	isNeeded := slices.ContainsFunc(p.request.Services, func(other spec.Service) bool { return other.DependsOn(s.Name) })
	return !isNeeded && len(s.Ports) == 0 && len(s.Hosts) == 0 && !s.Once
}

// changed names the services that get new containers, or lose theirs.
func (p *transactionPlanner) changed() (names []string) {
	for _, u := range p.ops.updates {
		isNew := u.Step.Action != project.Keep && u.Step.Action != project.Start && u.Step.Action != project.Scale
		if isNew || p.request.changes(u.Service) && len(u.Stop) > 0 {
			names = append(names, u.Service.Name)
		}
	}
	for _, c := range p.facts.Containers {
		if !p.request.Includes(c.Service) && !slices.Contains(names, c.Service) {
			names = append(names, c.Service)
		}
	}
	return names
}

func (p *transactionPlanner) begin() {
	for _, s := range p.request.Services {
		if why := p.obstacle(s); why != "" {
			p.report.refusef(s.Name, "%s, so a failed upgrade could not go back; run the command again for the present plan", why)
		}
	}
	places := p.data()
	harmless := state.Without(p.ops.prepare, func(op Operation) bool {
		_, defines := op.(Define)
		_, rehearses := op.(Rehearse)
		return !defines && !rehearses
	})
	t := p.record.Transaction
	if t.Step == "" {
		t = state.Transaction{Step: state.Closing, Revision: p.request.Transaction().Revision, Document: p.request.Document, Changed: p.changed()}
		t.Resting, t.Before = p.workers(t.Changed), p.facts.Record.Past()
		t.Old = map[string]string{}
		for _, c := range p.facts.Containers.Where(hasStarted) {
			t.Old[c.ID] = c.Service
		}
		t.Paths = lists.Map(places, func(place spec.MountedPlace) string { return place.Path })
		harmless = append(harmless, PrepareSavepoint{places}, Begin{t})
	}
	stopped, servers := p.stopping(t, places)
	clients := len(stopped)
	if at := slices.IndexFunc(stopped, func(c *state.Container) bool { return isStore(c.Service, c.Image) && p.request.Includes(c.Service) }); at >= 0 {
		clients = at
	}
	p.ops.prepare = append(harmless, Drain{}, Stop{stopped[:clients]}, StopStores{stopped[clients:]}, Close{}, TakeSavepoint{}, ResumeServers{servers})
	p.ops.updates, p.ops.finish, p.ops.isProvisional = nil, nil, true
}

// stopping returns the containers that stop for the savepoint, with each client before its server. Some unchanged servers
// start again before the new version, which may not wait for them.
func (p *transactionPlanner) stopping(t state.Transaction, places []spec.MountedPlace) (all, servers state.Containers) {
	users := usersOf(p.facts.Containers, places)
	all = p.facts.Containers.Active().Where(func(c *state.Container) bool { return !p.request.Includes(c.Service) })
	for _, s := range p.clientsFirst() {
		own := p.facts.Containers.Of(s.Name).Active()
		writes := slices.ContainsFunc(users, func(u user) bool { return u.Service == s.Name && (u.writes || u.isGuest) })
		isAffected := slices.Contains(t.Changed, s.Name) || slices.Contains(t.Resting, s.Name)
		if writes || isAffected {
			all = append(all, own...)
		}
		if writes && !isAffected && len(s.Dependencies) == 0 && s.Replicas > 0 {
			servers = append(servers, own...)
		}
	}
	return all, servers
}

// clientsFirst does not rely on depends_on alone. A worker puts its unfinished jobs back into its queue as it stops, and a server
// may write what it has acknowledged only then.
func (p *transactionPlanner) clientsFirst() []spec.Service {
	var clients, stores []spec.Service
	for _, s := range slices.Backward(p.request.inOrder()) {
		isBehindStore := slices.ContainsFunc(stores, func(store spec.Service) bool { return store.DependsOn(s.Name) })
		if isStore(s.Name, s.Image) || isBehindStore {
			stores = append(stores, s)
		} else {
			clients = append(clients, s)
		}
	}
	return append(clients, stores...)
}

// workers returns the value of state.Transaction.Resting.
func (p *transactionPlanner) workers(changed []string) (names []string) {
	for _, s := range p.request.Services {
		serves := slices.Contains(p.facts.Entrance.Servers, s.Name)
		stays := len(p.facts.Containers.Of(s.Name).Active()) > 0 && s.Replicas > 0 && !slices.Contains(changed, s.Name)
		if stays && !serves && p.mayBeWorker(s) {
			names = append(names, s.Name)
		}
	}
	return names
}

// data returns the places that the application can write to, as far as they exist.
func (p *transactionPlanner) data() []spec.MountedPlace {
	byPath := map[string]spec.MountedPlace{}
	for _, s := range p.request.Services {
		for _, place := range p.dataOf(s) {
			byPath[place.Path] = place
		}
	}
	return lists.InKeyOrder(byPath)
}

// dataOf leaves out a config that is just not marked read-only, so that its service need not stop. Neither does an unchanged
// Redis that saves nothing, whose keys a stop would lose.
func (p *transactionPlanner) dataOf(s spec.Service) []spec.MountedPlace {
	if storage := s.RedisStorage(); storage != nil && storage.IsCache() && !p.request.changes(s) {
		return nil
	}
	return state.Without(p.places.of(s), func(place spec.MountedPlace) bool {
		isConfig := len(s.Data) == 0 && !p.request.changes(s) && !p.facts.Written[place.Location]
		return place.ReadOnly || !path.IsAbs(place.Path) || isConfig
	})
}

// obstacle says who else can write to the data of a service, or returns "". It completes the sentence "service NAME ...".
func (p *transactionPlanner) obstacle(s spec.Service) string {
	if s.ReachesEngine() {
		return "has the engine's socket, and so can start containers with data of their own"
	}
	places := p.dataOf(s)
	for _, place := range places {
		if slices.Contains(p.facts.Entrance.Remote, place.Location) {
			return fmt.Sprintf("has %s on a device that other hosts may write to", place)
		}
	}
	strangers := p.facts.Others.Active().Where(func(c *state.Container) bool { return !p.containers.isOwn(c) })
	if u, found := lists.Find(usersOf(strangers, places), func(u user) bool { return u.writes }); found {
		return fmt.Sprintf("shares %s with the container %s", u.place, u.Name)
	}
	if users := usersOf(strangers, p.facts.Entrance.Sockets[s.Name]); len(users) > 0 { // a read-only mount does not prevent that
		return fmt.Sprintf("has a socket in %s, through which the container %s can write", users[0].place, users[0].Name)
	}
	for _, group := range slices.Sorted(maps.Keys(p.facts.Neighbours)) { // whose jobs have no container between their runs
		for _, claim := range p.facts.Neighbours[group].Record.Claims {
			at := slices.IndexFunc(places, func(place spec.MountedPlace) bool {
				return !claim.HasEnded && slices.ContainsFunc(claim.Places, func(theirs spec.MountedPlace) bool { return reaches(theirs, place) })
			})
			if at >= 0 {
				return fmt.Sprintf("shares %s with the application %s", places[at], group)
			}
		}
	}
	return ""
}

// showObstacles adds to the steps of a preview what only the node knows.
func (p *transactionPlanner) showObstacles(steps []project.PlannedStep) {
	for _, line := range steps {
		if s, isWanted := p.request.Find(line.Service); isWanted && p.request.Preview {
			line.Step.OtherWriters = p.obstacle(s)
			line.Step.OutsideDatabases = p.facts.Entrance.Databases[s.Name]
		}
	}
}

// isTrying reports whether a failure takes back all that the plan does.
func isTrying(r *state.Record) bool {
	return r.Transaction.Step == state.Trying || r.Transaction.Step == state.Passed
}
