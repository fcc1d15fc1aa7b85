package execute_test

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// The application of the model. The versions of db and app convert their data to a format that earlier versions cannot read.
const (
	db      = iota // it saves its records only when it exits
	migrate        // it needs db
	app            // it writes to a directory
	web            // it has no data, and a new version migrates as it starts
	proxy          // it reads app's directory, and works while web does
	roles
)

const (
	foreignVolume = "orders" // another project writes to it
	anonymous     = "anonymous"
	strictVersion = 4                // it refuses all other formats, and leaves them as they are
	conversion    = 12 * time.Second // a health check gives up earlier
	timeout       = 3 * time.Minute
)

type flaw int

const (
	sound        flaw = iota
	typo              // its container cannot start
	crashes           // after it has converted its data
	sick              // it never passes its health check
	incompatible      // web works, but not for proxy
	stumbles          // it crashes in its first run, and then skips the rest of its import or conversion
)

// A definition is a service in the operator's file. Without a name, the file does not have it.
type definition struct {
	name                             string
	role, version, setting, replicas int
	source                           string // of its one mount
	order                            spec.Order
	duration                         time.Duration // of a migration
	imports                          time.Duration // on empty data
	flaw                             flaw
	needs                            string
	domain                           string
}

type program struct {
	definition
	service *spec.Service
	config  *container.Config
}

// serviceOf does what the reader and package observe do.
func (n *node) serviceOf(d definition) spec.Service {
	id := fmt.Sprint(d)
	if p, exists := n.programs[id]; exists {
		return *p.service
	}
	image := fmt.Sprintf("image%d:%d", d.role, d.version)
	s := spec.Service{
		Service:      &project.Service{Name: d.name, Once: d.role == migrate, Completes: d.role == migrate},
		DefinitionID: id, Digest: fmt.Sprint(d.setting, d.source, d.order, d.duration, d.flaw), Image: spec.Image{Name: image, ID: image}, Replicas: d.replicas, Order: d.order,
	}
	if d.domain != "" {
		s.Routes = []project.Route{{Host: d.domain}}
	}
	switch d.role {
	case db, app:
		s.Data = []string{d.source}
	case migrate:
		s.Dependencies = []spec.Dependency{{Name: d.needs, Condition: "service_healthy", Required: true}}
	case web:
		s.Dependencies = []spec.Dependency{{Name: "migrate", Required: true}}
	}
	if d.source == anonymous {
		s.Mounts = []spec.Mount{{MountedPlace: spec.MountedPlace{Target: "/data"}, Kind: spec.Inherited}}
	} else if d.source != "" {
		s.Mounts = []spec.Mount{{MountedPlace: placeAt([roles]string{db: "/data", app: "/uploads", proxy: "/www"}[d.role], d.source)}}
		s.Mounts[0].ReadOnly = d.role == proxy
	}
	n.programs[id] = program{d, &s, &container.Config{Labels: map[string]string{project.GroupLabel: "shop", condition.ServiceLabel: d.name}}}
	return s
}

func (b *box) writes() bool { return (b.role == db || b.role == app) && len(b.Mounts) > 0 }

// format goes by the image that the container really has.
func (b *box) format() int { return int(b.Image.Name[len(b.Image.Name)-1] - '0') }

func canRead(version int, d *directory) bool {
	return d == nil || d.format == 0 || d.format == version || d.format < version && version != strictVersion
}

func (n *node) start(b *box) error {
	if b.runs() {
		return nil
	}
	if b.flaw == typo || b.ConfigHash == state.PlaceholderHash {
		b.failure = "no such program"
		return errors.New(b.failure)
	}
	n.check(!n.isHalted, "%s starts while the data goes back", b.Name)
	n.checkStart(b)
	n.starts++
	b.status, b.HasStarted, b.hasPassed, b.start, b.Restarts = container.StateRunning, true, false, n.starts, 0
	b.StartedAt, b.workEnds, b.deadline = n.now, n.now.Add(b.duration), n.deadline
	if b.role == web && b.format() > max(n.schema, 1) {
		n.schema, b.workEnds = b.format(), n.now.Add(conversion)
	}
	switch d := n.disk[b.location()]; {
	case b.imports > 0 && d.format == 0:
		b.workEnds = n.now.Add(b.imports)
		n.write(b, 0)
	case !b.writes(), d.format == 0, d.format == b.format():
	case !canRead(b.format(), d):
		b.refused = *d
		n.exit(b, 1)
	default:
		n.noteIrreversible(b)
		b.workEnds = n.now.Add(conversion)
		n.write(b, 0)
	}
	if b.flaw == stumbles {
		b.Restarts, b.workEnds = 1, n.now
	}
	if b.flaw == crashes && b.role != migrate {
		n.exit(b, 1)
	}
	return nil
}

func (n *node) write(b *box, records int) {
	n.serial++
	d := n.disk[b.location()]
	d.records, d.format, d.version = d.records+records, b.format(), n.serial
}

func (n *node) exit(b *box, code int) {
	if b.unsaved > 0 {
		n.write(b, b.unsaved)
	}
	if b.runs() {
		b.status, b.exitCode, b.unsaved = container.StateExited, code, 0
	}
}

// serveClients has each service with data acknowledge a record.
func (n *node) serveClients() {
	for _, b := range n.boxes {
		if !b.writes() || !n.works(b) || n.isClosed {
			continue
		}
		if b.role == db {
			b.unsaved++
		} else {
			n.write(b, 1)
		}
		n.acknowledge(b)
		n.acknowledged[b.role]++
	}
}

func (n *node) pass(d time.Duration) {
	n.now = n.now.Add(d)
	for _, b := range n.boxes {
		if b.role == migrate && !n.now.Before(b.workEnds) {
			n.exit(b, int(b.flaw))
		}
	}
}

func (n *node) works(b *box) bool {
	if !b.runs() || b.flaw == sick || n.now.Before(b.workEnds) || n.isBlocked != nil && n.isBlocked(b) {
		return false
	}
	return b.role != proxy || !slices.ContainsFunc(n.boxes, func(other *box) bool { return other.runs() && other.flaw == incompatible })
}

// health is what the engine believes. It never notices that a container which has passed no longer works.
func (n *node) health(b *box) *container.Health {
	b.hasPassed = b.hasPassed || n.works(b)
	switch {
	case b.role == migrate, slices.Contains(n.unchecked, b.Service):
		return nil
	case b.hasPassed:
		return &container.Health{Status: container.Healthy, Log: []*container.HealthcheckResult{{}}}
	case n.now.Sub(b.StartedAt) < conversion/3:
		return &container.Health{Status: container.Starting}
	}
	return &container.Health{Status: container.Unhealthy}
}
