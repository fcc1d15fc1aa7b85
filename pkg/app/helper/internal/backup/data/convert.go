package data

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

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/database"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file converts the data of Postgres for another major version. Two instances run without a network: the old
// definition on the real data, and the new definition on staged places. The old instance's dump is piped into the new instance.

// A conversion converts the data of one service.
type conversion struct {
	*repository // of the new definition, and without any backup
	old         project.Service
	facts       *state.Facts // about old
	places      []arrival    // all that old has, each staged at its real path
	clusters    []location   // the places with a data directory of Postgres
}

func (s *session) beginConversion(ctx context.Context) (*conversion, error) {
	if len(s.services) != 1 {
		return nil, errors.New("the request needs one service")
	}
	if err := s.getImages(ctx); err != nil {
		return nil, err
	}
	c := &conversion{repository: &repository{operation: s.op, Backup: &project.Backup{}, service: s.services[0]}}
	_, assigned, err := c.assigned()
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(assigned, func(old project.Service) bool { return old.Name == c.service.Name })
	if at < 0 {
		return nil, errors.New("this node does not run it")
	}
	c.old = assigned[at].Start()
	c.facts, err = c.look(ctx, c.old)
	if err != nil {
		return nil, err
	}
	return c, c.findPlaces()
}

// findPlaces also keeps the places that are inside another place. Without one of its mounts, the old server could start an empty database.
func (c *conversion) findPlaces() error {
	old := c.facts.Services[0]
	if err := decide.CheckData(c.facts, old); err != nil {
		return err
	}
	places, err := placesOf(c.facts, old, func(spec.Service, spec.Place) bool { return true })
	if err != nil {
		return err
	}
	for _, target := range slices.Sorted(maps.Keys(places)) {
		l, err := locate(c.facts, old, places[target])
		if err != nil {
			return err
		}
		if l.IsRemote {
			continue
		}
		c.places = append(c.places, arrival{location: l, staged: l.place.Path})
		if !l.place.ReadOnly && len(observe.VersionsOfPostgres(l.place.Path)) > 0 {
			c.clusters = append(c.clusters, l)
		}
	}
	if len(c.clusters) == 0 {
		return errors.New("it has no data of Postgres on a disk of its node")
	}
	return nil
}

func (s *session) rehearse(ctx context.Context) error {
	c, err := s.beginConversion(ctx)
	if err != nil {
		return err
	}
	if err := checkSpaceBeside(c.clusters[0]); err != nil {
		return err
	}
	for _, running := range c.facts.Containers.Of(c.old.Name).Active() {
		if _, _, err := c.findServer(ctx, running); err != nil {
			return err
		}
	}
	return obstacle(decide.Pause(c.facts, localPlaces(c.clusters)))
}

var errNoServer = errors.New("it runs no Postgres")

// findServer returns a server that can be dumped, and the place that has its data.
func (c *conversion) findServer(ctx context.Context, in *state.Container) (*database.Server, location, error) {
	servers, err := database.Find(ctx, c.Docker.Client(), in.ID)
	if err != nil {
		return nil, location{}, err
	}
	if len(servers) == 0 || servers[0].Engine != "Postgres" {
		return nil, location{}, errNoServer
	}
	server := servers[0]
	if server.Method != database.Dump {
		return nil, location{}, errors.New("it cannot be dumped, because " + server.Why)
	}
	at := slices.IndexFunc(c.clusters, func(l location) bool { return l.Target == innermost(in.Targets, server.Dir) })
	if at < 0 {
		return nil, location{}, fmt.Errorf("its data directory %s is in none of its volumes", server.Dir)
	}
	return server, c.clusters[at], nil
}

func (s *session) convert(ctx context.Context) error {
	c, err := s.beginConversion(ctx)
	if err != nil {
		return err
	}
	arrivals, err := c.makeSpaceForData(ctx)
	if err != nil {
		return err
	}
	held := localPlaces(c.clusters)
	for _, a := range arrivals {
		held = append(held, a.place)
	}
	if err := c.vacate(ctx, held); err != nil { // whatever revision comes, no second server starts on the real data
		return err
	}
	err = c.withInstanceSpace(ctx, roomsFor(arrivals), func(ctx context.Context) (err error) {
		s.arrivals, err = c.dumpInto(ctx, arrivals)
		return err
	})
	for _, a := range s.arrivals {
		if err == nil {
			err = atomicfile.SyncAll(filepath.Dir(a.staged))
		}
	}
	s.fetched = []string{c.service.Name}
	unopened := c.reopen(ctx)
	return cmp.Or(err, unopened)
}

// makeSpaceForData returns an empty arrival for each mount in which the new server may have its data.
func (c *conversion) makeSpaceForData(ctx context.Context) ([]arrival, error) {
	facts, err := c.look(ctx, c.service)
	if err != nil {
		return nil, err
	}
	var all, near []transfer.Mount
	for _, target := range writableDirs(facts.Services[0], true) {
		all = append(all, transfer.Mount{Service: c.service.Name, Target: target})
		if slices.ContainsFunc(c.clusters, func(l location) bool { return spec.Overlap(l.Target, target) }) {
			near = append(near, all[len(all)-1])
		}
	}
	if len(near) == 0 {
		near = all
	}
	arrivals, err := c.expect(ctx, facts, near)
	for i := range arrivals {
		arrivals[i].isEmpty = true
	}
	return arrivals, err
}

// dumpInto returns the arrivals that have got data.
func (c *conversion) dumpInto(ctx context.Context, arrivals []arrival) ([]arrival, error) {
	c.notef("dumping %s, and loading that into its new version; neither has a network meanwhile", c.old.Name)
	former := &repository{operation: c.operation, Backup: c.Backup, service: c.old}
	source, err := former.startInstance(ctx, setup{arrivals: c.places, hasData: true, isServer: true, skipsInit: true, suffix: "_old"})
	defer source.retire(ctx)
	if err != nil {
		return nil, err
	}
	server, from, err := c.awaitServer(ctx, source)
	if err != nil {
		return nil, source.explain(ctx, err)
	}
	extras, err := c.copyExtras(ctx, savedServer{Description: server.Description, Target: from.Target}, from, arrivals)
	if err != nil {
		return nil, fmt.Errorf("cannot copy its configuration: %w", err)
	}
	dump := func(ctx context.Context, to io.Writer) error { return server.Dump(ctx, to, c.notef) }
	loaded, now, err := c.loadServer(ctx, setup{arrivals: arrivals}, database.Loading{Description: server.Description, Extras: extras, Dump: dump})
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
func (c *conversion) awaitServer(ctx context.Context, i *instance) (server *database.Server, from location, err error) {
	for began := time.Now(); ; i.project.Sleep(ctx, time.Second) {
		server, from, err = c.findServer(ctx, i.container)
		if !errors.Is(err, errNoServer) || time.Since(began) > slowStart {
			return server, from, err
		}
	}
}

// copyExtras copies the files that the dump does not stand for. It returns a directory with the data directory's share of these files.
func (c *conversion) copyExtras(ctx context.Context, server savedServer, from location, arrivals []arrival) (string, error) {
	copyTo := func(to string) error {
		files := localCopy{treecopy.NewSource(from.place.Path), to}
		files.LeaveOut(func(name string, isDir bool) bool { return server.owns(name, isDir) || name == treecopy.LostAndFound })
		return files.pass(ctx, true, treecopy.Receive)
	}
	if at := slices.IndexFunc(arrivals, func(a arrival) bool { return a.Target == server.Target }); at >= 0 {
		arrivals[at].isEmpty = false
		if err := copyTo(arrivals[at].staged); err != nil {
			return "", err
		}
	}
	return c.takeExtras(server, arrivals, copyTo)
}

// retire is remove for an instance on real data. A server that is killed loses its unlogged tables.
func (i *instance) retire(ctx context.Context) {
	patience := int(max(time.Minute, i.service.StopGrace()).Seconds())
	for _, c := range i.containers(ctx) {
		_, _ = i.Docker.Client().ContainerStop(context.WithoutCancel(ctx), c.ID, client.ContainerStopOptions{Timeout: &patience}) // remove kills it
	}
	i.remove(ctx)
}
