package execute

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/httpprobe"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds out whether the services of a closed application serve as they did before its transaction.

// pagePatience is the wait for the old version's response on a port that may not speak HTTP at all.
const pagePatience = 5 * time.Second

// noteServed comes BEFORE the application is closed.
func (r *run) noteServed(ctx context.Context) (map[string]state.Served, error) {
	all := map[string]state.Served{}
	busy := r.alwaysBusy(ctx, r.facts.Containers.Active())
	for _, c := range r.facts.Containers.Active() {
		s := r.facts.Definition(c.Service)
		served, err := r.servedBy(ctx, s, c)
		if err != nil {
			return nil, fmt.Errorf("cannot check service %s: %w", c.Service, err)
		}
		served.WasBusy = slices.Contains(busy, c.Service)
		isDatabase := project.RoleOf(c.Service, c.Image.Repository(), nil) == project.DatabaseRole // Redis logs a request as an attack
		for _, l := range served.Ports {
			if l.Published == "" || !l.Accepts || isDatabase || hasRoute(s, l.Port) {
				continue
			}
			response, err := r.Host.Request(ctx, c, pageAt(l), pagePatience)
			if err == nil && response.Status.IsAnswer() {
				served.Pages = append(served.Pages, l.Published)
			}
		}
		addReplica(all, c.Service, served)
	}
	return all, nil
}

func addReplica(all map[string]state.Served, service string, served state.Served) {
	if other, hasOther := all[service]; hasOther {
		served = served.SharedWith(other)
	}
	all[service] = served
}

func (r *run) servedBy(ctx context.Context, s spec.Service, c *state.Container) (state.Served, error) {
	sockets, err := r.Host.Sockets(ctx, c)
	if err != nil {
		return state.Served{}, err
	}
	served := state.Served{IsServer: sockets.IsServer(), Digest: s.Digest, Command: s.Command}
	served.IsUndeclared = len(sockets.Open) > 0 && len(sockets.Serving()) == 0 && !sockets.SharesSocket
	ports, err := r.Host.Ports(ctx, c)
	served.Open, served.Ports = health.Lasting(sockets, ports)
	return served, err
}

// alwaysBusy returns services. It also looks at the present, because the start of a young container outweighs the rest of its run.
func (r *run) alwaysBusy(ctx context.Context, containers state.Containers) (services []string) {
	const moment = time.Second
	before := map[*state.Container]state.Activity{}
	for _, c := range containers {
		if a, err := r.Host.Activity(ctx, c); err == nil && health.IsBusy(a, r.Host.Now().Sub(c.StartedAt)) { // after an error, it has just exited
			before[c] = a
		}
	}
	if len(before) == 0 {
		return nil
	}
	r.Host.Sleep(ctx, moment)
	for _, c := range containers {
		earlier, wasBusy := before[c]
		if after, err := r.Host.Activity(ctx, c); wasBusy && err == nil && health.IsBusy(after.Since(earlier), moment) {
			services = append(services, c.Service)
		}
	}
	return services
}

// noteOwnWork comes AFTER the clients have left. Work that has ended with them does not excuse that of the new version.
func (r *run) noteOwnWork(ctx context.Context) {
	all := r.record.Transaction.Served
	suspects := r.facts.Containers.Active().Where(func(c *state.Container) bool { return all[c.Service].WasBusy && r.mayMigrate(c.Service) })
	busy := r.alwaysBusy(ctx, suspects)
	for _, c := range suspects {
		served := all[c.Service]
		served.WasBusy = slices.Contains(busy, c.Service)
		all[c.Service] = served
	}
}

func hasRoute(s spec.Service, port uint16) bool {
	return slices.ContainsFunc(s.Routes, func(route project.Route) bool { return route.Port == port })
}

func pageAt(l state.Listener) project.Route { return project.Route{Host: "localhost", Port: l.Port} }

// judged returns the services that the transaction has changed, and those that worked before it.
func (r *run) judged(except []string) []spec.Service {
	t := r.record.Transaction
	return lists.Filter(r.plan.Services, func(s spec.Service) bool {
		isNew := t.MayGoOn() && s.Changed
		rests := t.MayGoOn() && slices.Contains(t.Resting, s.Name)
		isLeftOut := s.Once || rests || slices.Contains(except, s.Name)
		return !isLeftOut && (isNew || slices.Contains(r.record.Trial.Healthy, s.Name))
	})
}

// lacks returns what keeps some services from answering.
func (r *run) lacks(ctx context.Context, status state.Status, services []spec.Service) (all []health.Lack) {
	var starting []health.Lack // the others may be waiting for their migrations
	for _, s := range services {
		l := r.lackOf(ctx, status, s)
		switch {
		case l.Problem != "":
			all = append(all, l)
		case r.isSilent[s.Name] && slices.ContainsFunc(status.Containers.Of(s.Name), r.progress.MayBeStarting):
			l.Problem, l.IsAwaited = "has not finished starting", true
			starting = append(starting, l)
		}
	}
	if len(all) > 0 {
		return append(all, starting...)
	}
	return r.probeBystanders(ctx, status)
}

// probeBystanders runs the health checks of the containers that have kept running. The engine's last may be from before the transaction.
func (r *run) probeBystanders(ctx context.Context, status state.Status) (all []health.Lack) {
	for _, c := range status.Containers {
		if !health.HasPassed(c) || !c.StartedAt.Before(r.record.Trial.Began) || !slices.Contains(r.record.Trial.Healthy, c.Service) {
			continue
		}
		if passes, err := r.Host.Probe(ctx, c); err != nil || !passes {
			f := condition.Finding{Want: status.Wants[c.Service], Problem: "worked before the change, and now fails its health check"}
			all = append(all, health.Lack{Finding: f, IsVisit: true})
		}
	}
	return all
}

func (r *run) lackOf(ctx context.Context, status state.Status, s spec.Service) health.Lack {
	l := health.Lack{Finding: health.Healthy(status, r.record.Trial, s.Name)}
	for _, c := range status.Containers.Of(s.Name).Active() {
		if f := r.judgeWorkerCrashes(ctx, c); f.Final {
			l = health.Lack{Finding: f, IsBroken: true}
			break
		}
		if l.Problem == "" {
			l = r.lackOfContainer(ctx, s, c)
			continue
		}
		if l.Final || c.Condition != condition.Starting {
			continue
		}
		// Its health check may fail for the very error that its visitors get.
		if own := r.lackOfContainer(ctx, s, c); own.Status == http.StatusInternalServerError {
			l = own
		}
	}
	l.Want = status.Wants[s.Name]
	return l
}

// lackOfContainer leaves a container of a trial alone once it has answered, until the last check.
func (r *run) lackOfContainer(ctx context.Context, s spec.Service, c *state.Container) health.Lack {
	if r.answered[runOf(c)] {
		return health.Lack{}
	}
	l := r.probeContainer(ctx, s, c)
	r.answered[runOf(c)] = l.Problem == "" && r.progress != nil && c.Condition != condition.Starting
	return l
}

func (r *run) probeContainer(ctx context.Context, s spec.Service, c *state.Container) health.Lack {
	t := r.record.Transaction
	before, hasPredecessor := t.Served[s.Name]
	ports, err := r.Host.Ports(ctx, c)
	if err != nil {
		return health.Lack{Finding: unchecked(err)}
	}
	r.wasProbed = r.wasProbed || slices.ContainsFunc(ports, func(l state.Listener) bool { return l.Accepts })
	if f := health.Listens(before.Ports, ports, s.Exposed); f.Problem != "" {
		return health.Lack{Finding: f}
	}
	sockets, err := r.Host.Sockets(ctx, c)
	if err != nil {
		return health.Lack{Finding: unchecked(err)}
	}
	if f := r.opens(before, sockets, s, c); f.Problem != "" {
		return health.Lack{Finding: f}
	}
	if before.IsServer && before.Command == s.Command && !sockets.IsServer() {
		return health.Lack{Finding: condition.Finding{Problem: "has not opened any port", Detail: ", although it had one before; if that is meant, take a backup, and deploy with --no-backup", IsAwaited: true}}
	}
	if f := health.ServesRoutes(c, ports, s.Routes); f.Problem != "" {
		return health.Lack{Finding: f}
	}
	if l := r.visit(ctx, s, c, ports); l.Problem != "" {
		return l
	}
	if r.progress == nil || !slices.Contains(t.Changed, s.Name) || c.Condition == condition.Starting {
		return health.Lack{}
	}
	hasEvidence := c.Health != nil || len(s.Routes) > 0 || health.ShowsItsStart(before, hasPredecessor, sockets)
	r.isSilent[s.Name] = !hasEvidence
	f := r.judgeCrashes(ctx, c)
	return health.Lack{Finding: f, IsBroken: f.Final}
}

// visit requests the pages of a service's domains, and those of its published ports.
func (r *run) visit(ctx context.Context, s spec.Service, c *state.Container, ports []state.Listener) health.Lack {
	for _, route := range s.Routes {
		mustAnswer, patience := r.hasAnswered(route) && !route.IsUnchecked, httpprobe.Brief
		if mustAnswer {
			patience = httpprobe.Patient
		}
		switch response := r.request(ctx, c, route, patience); {
		case response.Result.IsWrong():
			return health.Lack{Finding: health.WrongProtocol(response.Result, route), IsVisit: true}
		case mustAnswer && !response.Status.IsAnswer():
			return health.Lack{Finding: health.NoAnswer(response.Status, route), Status: response.Status, IsVisit: true}
		}
	}
	for _, l := range ports {
		if !slices.Contains(r.record.Transaction.Served[s.Name].Pages, l.Published) || hasRoute(s, l.Port) {
			continue
		}
		if status := r.request(ctx, c, pageAt(l), httpprobe.Patient).Status; !status.IsAnswer() {
			problem := fmt.Sprintf("%s on its port %d, which answered before the change", status, l.Port)
			return health.Lack{Finding: condition.Finding{Problem: problem}, Status: status, IsVisit: true}
		}
	}
	return health.Lack{}
}

// A page is a route of one run of a container.
type page struct {
	containerRoute
	port      uint16
	startedAt int64
}

type visits struct {
	httpprobe.Response
	first, last time.Time
}

// request asks often at first, and later more rarely. It delays a verdict by a tenth at most.
func (r *run) request(ctx context.Context, c *state.Container, route project.Route, patience time.Duration) httpprobe.Response {
	key, now := page{containerRoute{c.ID, route.Name()}, route.Port, c.StartedAt.UnixNano()}, r.Host.Now()
	v, isKnown := r.visits[key]
	if !isKnown {
		v.first = now
	}
	interval := min(max(now.Sub(v.first)/10, 100*time.Millisecond), 5*time.Second)
	if !isKnown || now.Sub(v.last) >= interval {
		v.Response, _ = r.Host.Request(ctx, c, route, patience) // an error is no answer
		v.last = r.Host.Now()
		r.visits[key] = v
		if v.Status != project.NoResponse { // a request that hangs causes no work
			r.probedFor += v.last.Sub(now)
		}
	}
	return v.Response
}
