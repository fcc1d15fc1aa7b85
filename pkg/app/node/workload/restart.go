package workload

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// settle is how long a workload must stay healthy after its restart. A program that rejects its
// new password takes a moment to do so.
const settle = 3 * time.Second

// Settling says how a restart watches what has become healthy. It ends that early for containers that have all passed
// health checks of their own.
type Settling struct {
	// Limit shortens the usual few seconds, unless it is nil.
	Limit *time.Duration
	// Earlier was restarted just before, and has left its watch to this restart.
	Earlier Set
}

func (s Settling) duration(seen sighting) time.Duration {
	switch {
	case seen.hasPassed:
		return 0
	case s.Limit != nil:
		return min(*s.Limit, settle)
	}
	return settle
}

// blameless is how soon after a restart a lock moves only for other reasons. A broken workload keeps it for 15 seconds.
const blameless = 10 * time.Second

// restarts is held during a restart, because all restarts share the drain's holder.
var restarts sync.Mutex

func (n Node) noded() drainer.Client { return drainer.Client{Root: string(n.Root)} }

func (n Node) check(ctx context.Context) ([]drainer.Result, error) {
	results, err := n.noded().Check(ctx)
	if errors.Is(err, drainer.ErrNotRunning) { // service discovery is starting, and has registered nothing
		return nil, nil
	}
	return results, err
}

// A Proof is what must be healthy after a restart.
type Proof struct {
	Set
	Services []string `json:"services,omitempty"` // the lastingID of the services that passed their checks before
}

// lastingID leaves the node's port out for a group's container, because a random port changes with each start.
func lastingID(r drainer.Result) string {
	if r.Group == "" || !r.Container {
		return r.ID
	}
	id := containerOf(r) + "/" + r.Name
	if strings.HasSuffix(r.ID, ":udp") {
		id += ":udp"
	}
	return id
}

func isService(r drainer.Result, ids ...string) bool {
	return r.Kind == drainer.Service && (slices.Contains(ids, lastingID(r)) || slices.Contains(ids, r.ID))
}

// Prove returns the proof for a restart. It also has the earlier services that are still
// declared, whether they pass or not.
func (n Node) Prove(ctx context.Context, s Set, earlier ...string) (Proof, error) {
	results, err := n.check(ctx)
	p, owners := Proof{Set: s}, n.containerUnits()
	for _, r := range results {
		name := containerOf(r)
		concerned := slices.Contains(s.Containers, name) || s.mayOwn(r) || s.hasUnit(ownerOf(name, owners))
		works := r.Problem == "" && concerned
		owed := works || isService(r, earlier...)
		if r.Kind == drainer.Service && owed {
			p.Services = append(p.Services, lastingID(r))
		}
	}
	return p, err
}

func (s Set) hasUnit(name string) bool {
	return name != "" && slices.ContainsFunc(s.Units, func(unit string) bool {
		return unit == name || unit == name+".service" || unit+".service" == name
	})
}

// mayOwn reports whether a unit of the set may run a service. A service without UNIT may be any unit's.
func (s Set) mayOwn(r drainer.Result) bool {
	ownerUnknown := r.Unit == "" && len(s.Units) > 0
	owned := ownerUnknown || s.hasUnit(r.Unit)
	return owned && !r.Container && r.Kind == drainer.Service
}

// Drained calls restart while the services of a set's units are out of DNS, if other nodes have
// them too. boxd drains the services of a container by itself.
func (n Node) Drained(ctx context.Context, s Set, restart func() error) error {
	restarts.Lock()
	defer restarts.Unlock()
	results, err := n.check(ctx)
	if err != nil {
		return err
	}
	results = slices.DeleteFunc(results, func(r drainer.Result) bool { return !s.mayOwn(r) })
	if len(results) == 0 {
		return restart()
	}
	redundant, err := n.noded().Redundant(ctx)
	if err != nil {
		return fmt.Errorf("cannot drain the services: %w", err)
	}
	redundant.IDs = slices.DeleteFunc(redundant.IDs, func(id string) bool {
		return !slices.ContainsFunc(results, func(r drainer.Result) bool { return r.ID == id })
	})
	if len(redundant.IDs) == 0 {
		return restart()
	}
	defer func() { _ = n.noded().Undrain(context.WithoutCancel(ctx), drainer.Restart) }()            // the hold ends even if the store is away
	if err := n.noded().Drain(ctx, drainer.Restart, drainer.Scope{IDs: redundant.IDs}); err != nil { // the locks stay
		return fmt.Errorf("cannot drain the services: %w", err)
	}
	return restart()
}

// EndStaleDrain ends the drain of a restart that a crash of noded has cut short.
func (n Node) EndStaleDrain(ctx context.Context) error {
	restarts.Lock()
	defer restarts.Unlock()
	return n.noded().Undrain(ctx, drainer.Restart)
}

// Restart restarts or starts all of a set, and waits until it is healthy.
func (n Node) Restart(ctx context.Context, s Set, settling Settling) error {
	proof, err := n.Prove(ctx, s.With(settling.Earlier))
	if err != nil {
		return err
	}
	guests, err := n.guestsOf(ctx, s.Containers)
	if err != nil {
		return err
	}
	proof.Set = proof.With(guests)
	return n.Drained(ctx, s, func() error {
		for _, subset := range []Set{s, guests} {
			if err := n.restart(ctx, subset); err != nil {
				return err
			}
		}
		return n.await(ctx, proof, settling.duration)
	})
}

func (n Node) restart(ctx context.Context, s Set) error {
	if err := helpercall.AwaitRestartable(ctx, string(n.Root), os.Stderr, s.Units...); err != nil {
		return err
	}
	for _, unit := range s.Units {
		_, _ = systemctl(ctx, "reset-failed", "--", unit) // or its start limit would refuse; it fails for a unit that is not loaded
		_, err := systemctl(ctx, "restart", "--", unit)
		if err != nil && !n.standsBy(ctx, Set{Units: []string{unit}}) { // a handover cancels the job
			return err
		}
	}
	return n.RestartContainers(ctx, s.Containers, false)
}

// RestartContainers hands the containers of deployed services to the node's planner, which knows what must not be cut short, and
// restarts the others itself. With skipsIdle it leaves out the containers that are gone or were stopped, but not the containers that have
// crashed or could not start.
func (n Node) RestartContainers(ctx context.Context, names []string, skipsIdle bool) error {
	if len(names) == 0 {
		return nil
	}
	all, err := n.containers(ctx)
	if err != nil {
		return err
	}
	deployed := map[string][]string{} // by group
	for _, name := range names {
		at := slices.IndexFunc(all, func(c container.Summary) bool { return nameOf(c) == name })
		switch {
		case at < 0 && skipsIdle:
		case at < 0:
			return fmt.Errorf("cannot restart the container %s: it has just been removed", name)
		case isDeployed(all[at].Labels):
			group := all[at].Labels[project.GroupLabel]
			deployed[group] = append(deployed[group], name)
		default:
			if err := n.restartOther(ctx, all[at].ID, skipsIdle); err != nil {
				return fmt.Errorf("cannot restart the container %s: %w", name, err)
			}
		}
	}
	for group, own := range deployed {
		if err := helpercall.RunRestart(ctx, string(n.Root), project.Restart{Group: group, Containers: own, SkipsIdle: skipsIdle}, os.Stderr); err != nil {
			return err
		}
	}
	return nil
}

// isDeployed reports whether a container's labels mark a group's service. An image may bring some of them.
func isDeployed(labels map[string]string) bool {
	group := labels[project.GroupLabel]
	return project.IsName(group) && labels[projectLabel] == group && labels[oneOffLabel] == "False" && labels["com.docker.compose.config-hash"] != ""
}

// restartOther takes a container that is no deployed service's.
func (n Node) restartOther(ctx context.Context, id string, skipsIdle bool) error {
	return n.withEngine(func(boxd *client.Client) error {
		found, err := boxd.ContainerInspect(ctx, id, client.ContainerInspectOptions{})
		if err != nil {
			return err
		}
		c := found.Container
		isIdle := !c.State.Running && c.State.Error == "" && !condition.Crashed(c)
		if isIdle && skipsIdle {
			return nil
		}
		_, err = boxd.ContainerRestart(ctx, id, client.ContainerRestartOptions{})
		return err
	})
}

// standsBy reports whether all of a set has a lock that the node does not hold.
func (n Node) standsBy(ctx context.Context, s Set) bool {
	units, err := n.showUnits(ctx, s.Units)
	hasOthers := len(s.Containers) > 0 || slices.ContainsFunc(units, func(u unit) bool { return !u.standsBy })
	return err == nil && len(units) > 0 && !hasOthers
}

// guestsOf returns what runs in the network namespaces of some containers. A restart of the hosts
// would leave the guests behind in the old namespaces.
func (n Node) guestsOf(ctx context.Context, hosts []string) (Set, error) {
	if len(hosts) == 0 {
		return Set{}, nil
	}
	all, err := n.containers(ctx)
	var modes []string
	for _, c := range all {
		if slices.Contains(hosts, nameOf(c)) {
			modes = append(modes, "container:"+c.ID, "container:"+nameOf(c))
		}
	}
	guests, _ := n.owners(slices.DeleteFunc(all, func(c container.Summary) bool {
		return c.State != container.StateRunning || !slices.Contains(modes, c.HostConfig.NetworkMode)
	}))
	return guests, err
}

// A failure is a problem for which waiting is of no use.
type failure struct{ error }

// Await returns nil once everything has been healthy, without a new start, for a few seconds.
func (n Node) Await(ctx context.Context, p Proof) error {
	return n.await(ctx, p, func(sighting) time.Duration { return settle })
}

func (n Node) await(ctx context.Context, p Proof, needed func(sighting) time.Duration) error {
	began := time.Now()
	var since time.Time
	var seen string
	last := errors.New("it starts again and again")
	for {
		now, err := n.look(ctx, p)
		switch {
		case errors.As(err, new(failure)):
			return err
		case err != nil && n.standsBy(ctx, p.Set):
			if time.Since(began) < blameless {
				return nil // the next holder starts it anew
			}
			return fmt.Errorf("its lock has moved on before it was healthy: %w", err)
		case err != nil && ctx.Err() == nil:
			since, last = time.Time{}, err
		case err != nil:
		case since.IsZero() || now.starts != seen:
			since, seen = time.Now(), now.starts
		}
		if err == nil && time.Since(since) >= needed(now) {
			return nil
		}
		if !clock.Sleep(ctx, settle/6) {
			return fmt.Errorf("not healthy in time: %w", last)
		}
	}
}

// A sighting is what a round of checks has seen of a healthy workload.
type sighting struct {
	starts    string // changes whenever something has started anew
	hasPassed bool   // it has only containers, each of which has passed a health check of its own
}

// look runs one round of checks.
func (n Node) look(ctx context.Context, p Proof) (seen sighting, err error) {
	seen.hasPassed = len(p.Units) == 0
	units, err := n.showUnits(ctx, p.Units)
	if err != nil {
		return seen, err
	}
	for _, u := range units {
		switch {
		case u.state == "failed" || u.restarting():
			return seen, failure{fmt.Errorf("%s has failed (%s)", u.name, u.result)}
		case u.state != "active" && u.state != "inactive":
			return seen, fmt.Errorf("%s has not finished starting", u.name)
		}
		seen.starts += u.invocation
	}
	for _, name := range p.Containers {
		one, err := n.lookAtContainer(ctx, name)
		if err != nil {
			return seen, err
		}
		seen.starts += one.starts
		seen.hasPassed = seen.hasPassed && one.hasPassed
	}
	if len(p.Services) == 0 {
		return seen, nil
	}
	results, err := n.check(ctx)
	if err != nil {
		return seen, err
	}
	for _, id := range p.Services {
		i := slices.IndexFunc(results, func(r drainer.Result) bool { return isService(r, id) })
		if i < 0 || results[i].Problem != "" {
			return seen, fmt.Errorf("the service %s does not pass its check", id)
		}
	}
	return seen, nil
}

func (n Node) lookAtContainer(ctx context.Context, name string) (seen sighting, err error) {
	err = n.withEngine(func(boxd *client.Client) error {
		found, err := boxd.ContainerInspect(ctx, name, client.ContainerInspectOptions{})
		if errdefs.IsNotFound(err) {
			return nil
		}
		if err != nil {
			return err
		}
		state := found.Container.State
		seen = sighting{starts: state.StartedAt, hasPassed: state.Running && state.Health != nil && state.Health.Status == container.Healthy}
		switch now := condition.Of(state); {
		case now == condition.Restarting || condition.Crashed(found.Container):
			return failure{fmt.Errorf("the container %s has exited with %d", name, state.ExitCode)}
		case now == condition.Starting || now == condition.Unhealthy:
			return fmt.Errorf("the container %s is %s", name, state.Health.Status)
		}
		return nil
	})
	return seen, err
}

// Migration names what a reboot would cut short, or returns "". A migration may outlast the trial that has started it.
func (n Node) Migration(ctx context.Context) string {
	if change := entrance.UnderWay(string(n.Root)); change != "" {
		return change
	}
	if service := n.Migrating(ctx); service != "" {
		return "the migration of " + service
	}
	return ""
}

// Migrating returns a service that is migrating or initialising its data, as GROUP/SERVICE, or "".
func (n Node) Migrating(ctx context.Context) string {
	if len(projectdir.Locals(string(n.Root))) == 0 || !boxconn.Runs(n.Root) {
		return ""
	}
	service, _ := helpercall.Migration(ctx, string(n.Root), os.Stderr) // a broken helper must not prevent the update that repairs it
	return service
}

// Reboot withdraws the services that other nodes have too, calls drained, and reboots. A forced reboot goes on without the store.
func (n Node) Reboot(ctx context.Context, isForced bool, drained func() error) error {
	err := n.noded().DrainRedundant(ctx, drainer.Shutdown)
	if err == nil || isForced {
		err = drained()
	}
	if err == nil {
		_, err = systemctl(context.WithoutCancel(ctx), "reboot")
	}
	if err != nil {
		_ = n.noded().Undrain(context.WithoutCancel(ctx), drainer.Shutdown) // the hold ends even if the store is away
		return fmt.Errorf("cannot reboot: %w", err)
	}
	return nil
}
