package execute_test

import (
	"context"
	"slices"
	"strconv"

	"github.com/corebox-os/corebox/pkg/application/internal/plan"
	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// secondDisk is a directory of the node that is a mount point.
const secondDisk = "/srv/db"

// bootWithoutDisk boots a node whose second disk comes late.
func (o *operator) bootWithoutDisk() {
	isOnDisk := func(b *box) bool { return b.location() == secondDisk && b.runs() }
	if !slices.ContainsFunc(o.boxes, isOnDisk) || o.isMigrating() {
		return
	}
	o.note("missing disk")
	for _, b := range o.boxes {
		o.exit(b, 255)
	}
	o.fallsThrough = "/"
	for range 2 {
		err := o.converge(context.Background(), spec.Boot)
		o.check(err != nil && !slices.ContainsFunc(o.boxes, isOnDisk), "a service starts without its disk, or that is not reported")
	}
	o.fallsThrough = ""
	o.checkRuns("the disk has come back", o.converge(context.Background(), spec.Boot))
}

// stopAndStart stops a service, which has to keep its containers through whatever else would start them.
func (o *operator) stopAndStart() {
	d := o.assigned.file[pick(o, db, app, web)]
	if d.name == "" || o.isMigrating() || o.difference(o.assigned.file, true) != "" {
		return
	}
	o.note("stop", d.name)
	o.revisions++
	stopped, started := o.request(o.assigned, spec.Trial, o.assigned.file), o.request(o.assigned, spec.Trial, o.assigned.file)
	stopped.Document = strconv.Itoa(o.revisions)
	for i, s := range stopped.Services {
		s.Changed, s.Consent = s.Name == d.name, project.Consent{}
		started.Services[i] = s
		if s.Changed {
			part := *s.Service
			part.Definition = spec.Object{}
			s.Service, s.Replicas = new(part.Stop()), 0
		}
		stopped.Services[i] = s
	}
	before := o.of(d.name)
	_, err := o.executor().Converge(context.Background(), stopped)
	o.check(err == nil, "a stop has failed: %v", err)
	stopped.Purpose = pick(o, spec.Boot, spec.Repair)
	_, _ = o.executor().Converge(context.Background(), stopped) // another service may need it
	err = o.carryOut(context.Background(), stopped, func(f *state.Facts) (plan.Plan, error) {
		return plan.Restart(f, project.Restart{Containers: []string{before[0].Name}})
	})
	o.check(err == nil && !slices.ContainsFunc(o.of(d.name), (*box).runs), "%s runs, although it is stopped: %v", d.name, err)
	_, err = o.executor().Converge(context.Background(), started)
	o.check(slices.Equal(before, o.of(d.name)), "%s has lost the files in its containers", d.name)
	o.checkRuns("a start", err)
}
