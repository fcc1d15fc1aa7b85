//go:build !client

package discovery

import (
	"context"
	"slices"
	"sync"

	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/dirwatch"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/probe"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
	"github.com/corebox-os/corebox/pkg/model/service"
	"github.com/corebox-os/corebox/pkg/model/settings"
)

// serviceFiles holds the last valid definition of each file, by path.
type serviceFiles struct {
	mu    sync.Mutex
	last  map[string]service.Definition
	locks map[string]lockfile.Lock
}

func (d *daemon) serviceDirs() []string {
	return []string{d.Root.Path(ServicesDir), d.Root.Path(runServicesDir)}
}

func (d *daemon) watchFiles(ctx context.Context) {
	dirwatch.Run(ctx, d.serviceDirs(), func() { d.scanFiles(ctx) })
}

// scanFiles declares the services of services.d, whose checks run until ctx ends. A file that
// becomes invalid keeps its last valid definition.
func (d *daemon) scanFiles(ctx context.Context) {
	d.files.mu.Lock()
	defer d.files.mu.Unlock()
	now, paths, invalid := map[string]service.Definition{}, map[string]string{}, problems{}
	var definitions []service.Definition
	for _, f := range dirwatch.Files(d.serviceDirs(), settings.MaxSize, lockfile.Extension) {
		definition, err := service.Definition{}, f.Err
		if err == nil {
			definition, err = service.Parse(f.ID, f.Text)
		}
		if err != nil {
			invalid[f.Path], definition = err, d.files.last[f.Path]
		}
		if definition.ID != "" && !exited(definition) {
			now[f.Path], paths[f.ID] = definition, f.Path
			definitions = append(definitions, definition)
		}
	}
	d.files.last = now
	d.scanLocks(ctx, invalid)
	for id, err := range d.registrar.Set(ctx, "files", d.withoutStandbys(definitions)) {
		invalid[paths[id]] = err
	}
	d.board.set("files", invalid)
	d.Report("services", invalid.first())
}

func exited(d service.Definition) bool { return d.Process.PID != 0 && !probe.Running(d.Process) }

// watchContainers follows boxd while it runs. Connecting at any other time would start it,
// through its socket unit.
func (d *daemon) watchContainers(ctx context.Context) {
	var stop func()
	dirwatch.Run(ctx, []string{d.Root.Path(runDir)}, func() {
		switch running := exists(d.Root.Path(boxconn.Marker)) || !hasSystemd(d.Root); {
		case running && stop == nil:
			stop = start(ctx, func(connection context.Context) {
				d.engine.Run(connection, d.Log, func([]service.Container) { d.declareContainers(ctx) })
			})
		case !running && stop != nil:
			stop()
			stop = nil
		}
	})
	if stop != nil {
		stop()
	}
}

func (d *daemon) declareContainers(ctx context.Context) {
	d.barred.mu.Lock()
	defer d.barred.mu.Unlock()
	var definitions []service.Definition
	invalid := problems{}
	for _, c := range d.engine.List() {
		if slices.ContainsFunc(d.barred.services, func(s barredService) bool { return s.owns(c) }) {
			continue
		}
		own, err := c.Definitions()
		definitions, invalid["container "+c.Name] = append(definitions, own...), err
	}
	for id, err := range d.registrar.Set(ctx, "containers", definitions) {
		invalid["container "+id] = err
	}
	d.board.set("containers", invalid)
	d.locks.ContainersChanged()
}
