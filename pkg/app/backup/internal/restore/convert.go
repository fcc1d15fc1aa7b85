package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/backup/database"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/staging"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file converts the data of Postgres for another major version. Two instances run without a network: the old
// definition on the real data, and the new definition on staged places. The old instance's dump is piped into the new instance.

// A Conversion converts the data of one service.
type Conversion struct {
	op       *operation.Operation
	repo     *repository.Repository // of the new definition, and without any backup
	restorer *restorer
	old      project.Service
	facts    *state.Facts      // about old
	places   []staging.Arrival // all that old has, each staged at its real path
	clusters []locate.Location // the places with a data directory of Postgres
}

// withoutBackups returns a restorer that only starts instances of a service.
func withoutBackups(o *operation.Operation, s project.Service) *restorer {
	return newRestorer(&repository.Repository{Op: o, Settings: &project.Backup{}, Service: s})
}

// NewConversion takes the new definition of a service that the node runs.
func NewConversion(ctx context.Context, o *operation.Operation, next project.Service) (*Conversion, error) {
	r := withoutBackups(o, next)
	c := &Conversion{op: r.op, repo: r.repo, restorer: r}
	_, assigned, err := c.op.Assigned()
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(assigned, func(old project.Service) bool { return old.Name == next.Name })
	if at < 0 {
		return nil, errors.New("this node does not run it")
	}
	c.old = assigned[at].Start()
	c.facts, err = c.op.Look(ctx, c.old)
	if err != nil {
		return nil, err
	}
	return c, c.findPlaces()
}

// findPlaces also keeps the places that are inside another place. Without one of its mounts, the old server could start an empty database.
func (c *Conversion) findPlaces() error {
	old := c.facts.Services[0]
	if err := decide.CheckData(c.facts, old); err != nil {
		return err
	}
	places, err := locate.PlacesOf(c.facts, old, func(spec.Service, spec.MountedPlace) bool { return true })
	if err != nil {
		return err
	}
	for _, target := range slices.Sorted(maps.Keys(places)) {
		l, err := locate.Find(c.facts, old, places[target])
		if err != nil {
			return err
		}
		if l.IsRemote {
			continue
		}
		c.places = append(c.places, staging.Arrival{Location: l, Staged: l.Place.Path})
		if !l.Place.ReadOnly && len(observe.VersionsOfPostgres(l.Place.Path)) > 0 {
			c.clusters = append(c.clusters, l)
		}
	}
	if len(c.clusters) == 0 {
		return errors.New("it has no data of Postgres on a disk of its node")
	}
	return nil
}

// Check returns why the conversion could not run. It changes nothing.
func (c *Conversion) Check(ctx context.Context) error {
	if err := locate.CheckSpaceBeside(c.clusters[0]); err != nil {
		return err
	}
	for _, running := range c.facts.Containers.Of(c.old.Name).Active() {
		if _, _, err := c.findServer(ctx, running); err != nil {
			return err
		}
	}
	return operation.Obstacle(decide.Pause(c.facts, locate.LocalPlaces(c.clusters)))
}

var errNoServer = errors.New("it runs no Postgres")

// findServer returns a server that can be dumped, and the place that has its data.
func (c *Conversion) findServer(ctx context.Context, in *state.Container) (*database.Server, locate.Location, error) {
	servers, err := database.Find(ctx, c.op.Boxd(), in.ID)
	if err != nil {
		return nil, locate.Location{}, err
	}
	if len(servers) == 0 || servers[0].Engine != "Postgres" {
		return nil, locate.Location{}, errNoServer
	}
	server := servers[0]
	if server.Method != database.Dump {
		return nil, locate.Location{}, errors.New("it cannot be dumped, because " + server.Why)
	}
	at := slices.IndexFunc(c.clusters, func(l locate.Location) bool { return l.Target == spec.Innermost(slices.Values(in.Targets), server.Dir) })
	if at < 0 {
		return nil, locate.Location{}, fmt.Errorf("its data directory %s is in none of its volumes", server.Dir)
	}
	return server, c.clusters[at], nil
}

// Stage returns the arrivals that have got data.
func (c *Conversion) Stage(ctx context.Context) (filled []staging.Arrival, err error) {
	arrivals, err := c.makeSpaceForData(ctx)
	if err != nil {
		return nil, err
	}
	held := append(locate.LocalPlaces(c.clusters), lists.Map(arrivals, func(a staging.Arrival) spec.MountedPlace { return a.Place })...)
	if err := c.op.Vacate(ctx, held); err != nil { // whatever revision comes, no second server starts on the real data
		return nil, err
	}
	err = c.op.WithInstanceSpace(ctx, staging.RoomsFor(arrivals), func(ctx context.Context) (err error) {
		filled, err = c.dumpInto(ctx, arrivals)
		return err
	})
	for _, a := range filled {
		if err == nil {
			err = atomicfile.SyncAll(filepath.Dir(a.Staged))
		}
	}
	unopened := c.op.Reopen(ctx)
	return filled, cmp.Or(err, unopened)
}

// makeSpaceForData returns an empty arrival for each mount in which the new server may have its data.
func (c *Conversion) makeSpaceForData(ctx context.Context) ([]staging.Arrival, error) {
	facts, err := c.op.Look(ctx, c.repo.Service)
	if err != nil {
		return nil, err
	}
	var all, near []transfer.Mount
	for _, target := range locate.WritableDirs(facts.Services[0], true) {
		all = append(all, transfer.Mount{Service: c.repo.Service.Name, Target: target})
		if slices.ContainsFunc(c.clusters, func(l locate.Location) bool { return spec.Overlap(l.Target, target) }) {
			near = append(near, all[len(all)-1])
		}
	}
	if len(near) == 0 {
		near = all
	}
	arrivals, err := staging.Expect(ctx, c.op, facts, near)
	for i := range arrivals {
		arrivals[i].IsEmpty = true
	}
	return arrivals, err
}

// dumpInto returns the arrivals that have got data.
func (c *Conversion) dumpInto(ctx context.Context, arrivals []staging.Arrival) ([]staging.Arrival, error) {
	c.op.Notef("dumping %s, and loading that into its new version; neither has a network meanwhile", c.old.Name)
	former := withoutBackups(c.op, c.old)
	source, err := former.startInstance(ctx, setup{arrivals: c.places, hasData: true, isServer: true, skipsInit: true, suffix: "_old"})
	defer source.retire(ctx)
	if err != nil {
		return nil, err
	}
	server, from, err := c.awaitServer(ctx, source)
	if err != nil {
		return nil, source.explain(ctx, err)
	}
	if err := server.CheckPrepared(ctx); err != nil {
		return nil, err
	}
	subscriptions, err := server.Subscriptions(ctx, c.op.Notef)
	if err != nil {
		return nil, fmt.Errorf("cannot read its subscriptions: %w", err)
	}
	extras, err := c.copyExtras(ctx, SavedServer{Description: server.Description, Target: from.Target}, from, arrivals)
	if err != nil {
		return nil, fmt.Errorf("cannot copy its configuration: %w", err)
	}
	dump := func(ctx context.Context, to io.Writer) error { return server.Dump(ctx, to, c.op.Notef) }
	loaded, now, err := c.restorer.loadServer(ctx, setup{arrivals: arrivals}, database.Loading{Description: server.Description, Extras: extras, Dump: dump, Subscriptions: subscriptions})
	defer loaded.remove(ctx)
	if err != nil {
		return nil, err
	}
	if now.Tables >= 0 && now.Tables < server.Tables {
		return nil, fmt.Errorf("the new version has only %d of its %d tables", now.Tables, server.Tables)
	}
	return loaded.handOverServer(ctx, now)
}

// awaitServer is findServer for an instance whose entrypoint may still be at work.
func (c *Conversion) awaitServer(ctx context.Context, i *instance) (server *database.Server, from locate.Location, err error) {
	for began := time.Now(); ; i.project.Sleep(ctx, time.Second) {
		server, from, err = c.findServer(ctx, i.container)
		if !errors.Is(err, errNoServer) || time.Since(began) > operation.SlowStart {
			return server, from, err
		}
	}
}

// copyExtras copies the files that the dump does not stand for. It returns a directory with the data directory's share of these files.
func (c *Conversion) copyExtras(ctx context.Context, server SavedServer, from locate.Location, arrivals []staging.Arrival) (string, error) {
	copyTo := func(to string) error {
		files := staging.LocalCopy{Source: treecopy.NewSource(from.Place.Path), To: to}
		files.LeaveOut(func(name string, isDir bool) bool {
			return server.OwnsInMount(name, isDir) || name == treecopy.LostAndFound
		})
		return files.Pass(ctx, true, treecopy.Receive)
	}
	if at := slices.IndexFunc(arrivals, func(a staging.Arrival) bool { return a.Target == server.Target }); at >= 0 {
		arrivals[at].IsEmpty = false
		if err := copyTo(arrivals[at].Staged); err != nil {
			return "", err
		}
	}
	return c.restorer.takeExtras(server, arrivals, copyTo)
}

// retire is remove for an instance on real data. A server that is killed loses its unlogged tables.
func (i *instance) retire(ctx context.Context) {
	patience := int(max(time.Minute, i.repo.Service.StopGrace()).Seconds())
	for _, c := range i.containers(ctx) {
		_, _ = i.op.Boxd().ContainerStop(context.WithoutCancel(ctx), c.ID, client.ContainerStopOptions{Timeout: &patience}) // remove kills it
	}
	i.remove(ctx)
}
