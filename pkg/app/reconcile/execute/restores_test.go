package execute_test

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A snapshot is what a backup has saved of a role, or what a restore has displaced.
type snapshot struct {
	data     *directory
	version  int // that has written it
	revision int // of that restore
	name     string
	location string
}

// A restoring says which data each revision's containers may see, while a restore is under way.
type restoring struct {
	document string
	role     int
	data     *directory
}

func (n *node) checkRestoredData(b *box) {
	if r := n.restoring; r != nil && b.role == r.role {
		n.check((n.disk[b.location()] == r.data) == (n.document == r.document), "%s starts on the data of the other revision", b.Name)
	}
}

// save is called while a service is paused.
func (o *operator) save(b *box) {
	o.check(b.unsaved == 0, "the backup lacks records of %s", b.Name)
	o.snapshots[b.role] = append(o.snapshots[b.role], snapshot{data: new(*o.disk[b.location()]), version: b.format()})
}

// restore brings back any snapshot of a service with its version, or undoes any of its restores. Directories are compared by identity.
func (o *operator) restore(role int) {
	o.begin()
	d := o.assigned.file[role]
	if d.name == "" || len(o.snapshots[role]) == 0 || o.isMigrating() || o.difference(o.assigned.file, true) != "" {
		return
	}
	o.revisions++
	next, place := revision{file: o.assigned.file, number: o.revisions}, o.of(d.name)[0].Mounts[0]
	earlier := snapshot{o.disk[place.Location], d.version, next.number, d.name, place.Location}
	from, kind := o.stage(role, place, next.number)
	next.file[role].version, next.file[role].flaw = from.version, pick(o, sound, sound, sound, crashes, sick)
	next.consents[role] = project.Consent{Arriving: true, Revision: next.number}
	o.restoring = &restoring{strconv.Itoa(next.number), role, from.data}
	defer func() { o.restoring = nil }()

	err := o.tryRestore(next)
	o.check(err == nil || o.isDisturbed || next.file[role].flaw != sound, "a sound restore has failed: %v", err)
	if err != nil || o.oneIn(10) { // or another node has failed
		o.note("failed restore")
		o.revert()
		o.endTransfer()
		o.check(o.disk[place.Location] == earlier.data, "a failed restore has not put the earlier data back")
		o.check(o.difference(o.assigned.file, true) == "", "a failed restore has not put the earlier revision back")
	} else {
		o.note(kind)
		o.endTransfer()
		o.check(o.disk[place.Location] == from.data, "a restore has succeeded without its data")
		o.check(o.isDisturbed || o.difference(next.file, true) == "", "a restore has succeeded without its revision")
		others := slices.DeleteFunc(o.displaced[role], func(s snapshot) bool { return s.data == from.data })
		o.assigned, o.last, o.displaced[role] = next, next.file, append(others, earlier)
	}
	hasUnsaved := slices.ContainsFunc(o.of(d.name), func(b *box) bool { return b.unsaved > 0 })
	if o.disk[place.Location].version == 0 && !hasUnsaved { // all its records have gone aside
		o.owed[role] = ""
	}
	kept := slices.Collect(maps.Values(o.disk))
	o.check(slices.Contains(kept, earlier.data) && slices.Contains(kept, from.data), "a restore has deleted data")
}

// stage does what the command does before it stores a revision.
func (o *operator) stage(role int, place spec.MountedPlace, number int) (from snapshot, kind string) {
	name, id := o.assigned.file[role].name, strconv.Itoa(number)
	if len(o.displaced[role]) > 0 {
		from, kind = pick(o, o.displaced[role]...), "undone"
	}
	if from.name != name || from.location != place.Location || o.oneIn(2) {
		from, kind = pick(o, o.snapshots[role]...), "restored"
		from.data = new(*from.data)
		o.disk["staged"+id] = from.data
	}
	o.log("to be", kind, name, "version", strconv.Itoa(from.version))
	err := o.carryOut(context.Background(), spec.Request{}, func(f *state.Facts) (_ decide.Plan, err error) {
		r := state.Restore{Exchanges: []state.Exchange{{
			Swap:    state.Swap{Staged: "staged" + id, Path: place.Location, Aside: "aside" + id},
			Arrival: state.Arrival{Service: name, Place: place, Location: place.Location}, Rejected: "rejected" + id,
		}}}
		if kind == "undone" {
			r, err = decide.Undo(f, name, from.revision, func(string) string { return "aside" + id })
		}
		if err != nil {
			return decide.Plan{}, err
		}
		r.Revision, r.Document, r.Reverts = number, id, []string{strconv.Itoa(o.assigned.number)}
		return decide.Stage(f, map[string]state.Restore{name: r})
	})
	o.check(err == nil, "cannot stage a restore: %v", err)
	return from, kind
}

func (o *operator) tryRestore(next revision) (err error) {
	request := o.request(next, spec.Trial, o.assigned.file)
	for i, s := range request.Services {
		request.Services[i].Changed = s.Changed && !s.Once
	}
	switch o.random.IntN(8) {
	case 0:
		o.note("abandoned restore")
		o.endTransfer()
		o.isDisturbed = true
	case 1:
		o.reboot()
	case 2:
		o.serveClients()
	}
	hasCrashed := o.disturbed(80, func(ctx context.Context) { err = o.try(ctx, request) })
	if hasCrashed && o.oneIn(2) { // the command has lost its connection too
		o.endTransfer()
	}
	if hasCrashed && o.oneIn(2) {
		err = o.try(context.Background(), request)
	}
	return err
}

func (o *operator) endTransfer() {
	o.check(o.carryOut(context.Background(), spec.Request{}, decide.Unstage) == nil && len(o.hold.Services) == 0, "the journal cannot be finished")
	o.journal = nil
}
