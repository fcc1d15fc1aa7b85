package execute_test

import (
	"context"
	"slices"
	"strconv"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// tryToStart gives some commands that would start the services. The oracle looks at each start. The model has no boxd that
// would refuse one.
func (o *operator) tryToStart() {
	for range o.random.IntN(4) {
		purpose := pick(o, spec.Trial, spec.Revert, spec.Boot, spec.Recreate, spec.Repair)
		o.log("try to start", strconv.Itoa(int(purpose)))
		request := o.request(revision{file: o.assigned.file, number: o.assigned.number}, purpose, o.assigned.file)
		for i, s := range request.Services {
			request.Services[i].Changed = purpose == spec.Trial && !s.Once && len(s.Data) > 0 && !slices.ContainsFunc(o.of(s.Name), (*box).runs)
		}
		wasOnTrial := o.isOnTrial && purpose != spec.Trial
		_, _ = o.executor().Converge(context.Background(), request) // it may well be refused
		o.isOnTrial = wasOnTrial
		for _, b := range o.where(func(b *box) bool { return b.role == db }) {
			_ = o.executor().Restart(context.Background(), request, project.Restart{Containers: []string{b.Name}}) // likewise
		}
	}
}

// recover puts a new node in the place of the model. Commands come between the steps of the recovery, and the disk may come late.
func (o *operator) recover() {
	d := o.assigned.file[db]
	if d.name == "" || o.isMigrating() || o.difference(o.assigned.file, true) != "" {
		return
	}
	o.note("recovery")
	place := placeAt("/data", d.source)
	debt := datarecord.Entry{Name: d.source, Target: place.Target, State: datarecord.Owed}
	if d.source == anonymous {
		place = placeAt("/data", o.of(d.name)[0].Mounts[0].Volume)
	}
	if d.source == secondDisk {
		debt.MountPoint, debt.Target = secondDisk, pick(o, place.Target, "/"+project.Redacted)
	}
	saved := new(*o.disk[o.of(d.name)[0].location()])
	o.boxes, o.disk, o.record, o.isDefined = nil, map[string]*directory{}, state.Record{}, false
	o.owed, o.displaced, o.lost[db] = [roles]string{}, [roles][]snapshot{}, true
	o.revisions++
	o.debts = datarecord.Group{d.name: {Loss: strconv.Itoa(o.revisions), Places: []datarecord.Entry{debt}}}
	o.assigned = revision{file: o.assigned.file, number: o.revisions}
	o.tryToStart()

	if d.source == secondDisk {
		o.note("recovery without its disk")
		o.fallsThrough = "/"
		o.check(o.fill(d, place, saved) != nil, "data is restored below a disk that is not mounted")
		o.tryToStart()
		o.fallsThrough = ""
	}
	o.payDebt(d, place, saved)
	o.debts = nil
}

// payDebt ends a recovery with a restore, which may be interrupted, or gives the data up.
func (o *operator) payDebt(d definition, place spec.MountedPlace, saved *directory) {
	o.revisions++
	next := revision{file: o.assigned.file, number: o.revisions}
	if o.oneIn(4) {
		o.note("given up")
		next.consents[db] = project.Consent{EmptyVolumes: true, Revision: next.number}
	} else {
		o.note("recovered")
		o.check(o.fill(d, place, saved) == nil, "owed data cannot be restored")
		next.consents[db] = project.Consent{Arriving: true, Revision: next.number}
	}
	o.check(len(o.unpaid()) == 1, "a debt is paid before a plan has seen the data")
	o.lost[db], o.mayMigrate, o.agreed = false, true, nil
	err := o.try(context.Background(), o.request(next, spec.Trial, file{}))
	o.assigned, o.mayMigrate = next, false
	o.checkRuns("a recovery", err)
	o.check(len(o.unpaid()) == 0, "the debt stays")
}

func (o *operator) unpaid() datarecord.Group {
	records := datarecord.Group{}
	for name, d := range o.record.Data {
		records[name] = d.Service()
	}
	return datarecord.Unpaid("shop", o.debts, map[string]datarecord.Groups{"node": {"shop": records}})
}

// fill does what a restore does on a node that does not run the service.
func (o *operator) fill(d definition, place spec.MountedPlace, saved *directory) error {
	o.disk["staged"] = saved
	arrivals := []state.Arrival{{Service: d.name, Place: place, Location: place.Location, Revision: o.revisions}}
	install := func(f *state.Facts) (decide.Plan, error) {
		return decide.Install(f, arrivals, []state.Swap{{Staged: "staged", Path: place.Location}})
	}
	request := spec.Request{Services: []spec.Service{o.serviceOf(d)}}
	o.disturbed(20, func(ctx context.Context) { _ = o.carryOut(ctx, request, install) }) // the command is repeated
	if o.journal != nil {
		o.endTransfer()
	}
	err := o.carryOut(context.Background(), request, install)
	o.journal = nil
	return err
}
