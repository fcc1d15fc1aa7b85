package execute_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// edit returns the next revision, and whether it must succeed on a node that runs the assigned revision.
func (o *operator) edit() (next revision, isHarmless bool) {
	o.revisions++
	next, isHarmless = revision{file: o.last, number: o.revisions}, true
	if o.oneIn(40) { // the group is deleted
		o.wasDeleted = true
		return revision{number: next.number}, true
	}
	if !o.oneIn(4) {
		o.followAdvice(&next.file)
	}
	for range 1 + o.random.IntN(3) {
		isHarmless = o.editOne(&next) && isHarmless
	}
	next.file[migrate].needs = next.file[db].name
	for _, b := range o.where((*box).writes) {
		d := next.file[b.role]
		isHarmless = isHarmless && d.version >= b.format() && (d.version != strictVersion || b.format() == strictVersion)
	}
	return next, isHarmless
}

// followAdvice puts into a file the images and the mounts that services have kept.
func (o *operator) followAdvice(f *file) {
	for _, b := range o.where(func(b *box) bool { return b.writes() && b.runs() }) {
		f[b.role].version, f[b.role].source = b.format(), cmp.Or(b.Mounts[0].Volume, b.Mounts[0].Source)
		if len(b.Mounts[0].Volume) == 64 {
			f[b.role].source = anonymous
		}
	}
	f[proxy].source = f[app].source
}

func (o *operator) editOne(r *revision) (isHarmless bool) {
	d, writer := &r.file[o.random.IntN(roles)], &r.file[pick(o, db, app)]
	consent := &r.consents[writer.role]
	kind := o.random.IntN(16)
	if o.oneIn(2) {
		kind = pick(o, o.habits...)
	}
	switch kind {
	case 0, 1, 2, 3:
		d.version = min(d.version+1, strictVersion)
	case 4:
		writer.version = max(writer.version-1, 1)
		consent.Downgrade, consent.Revision = o.oneIn(2), r.number
	case 5, 6:
		r.file[web].replicas, r.file[web].order = 1+o.random.IntN(3), pick(o, spec.AtOnce, spec.OneByOne, spec.StartFirst)
	case 7:
		r.file[migrate].name, r.file[migrate].duration = pick(o, "", "migrate"), pick(o, 0, 0, 20*time.Second, 2*timeout)
		return r.file[migrate].duration < timeout
	case 8, 9:
		d.flaw = pick(o, typo, crashes, crashes, sick)
		if d.role == web && o.oneIn(2) {
			d.flaw = incompatible
		}
		return false
	case 10:
		writer.source = fmt.Sprint(pick(o, "volume", "/srv/dir"), writer.role, "-", r.number)
		consent.EmptyVolumes, consent.Revision = !o.oneIn(3), r.number
		if !o.oneIn(4) {
			r.file[proxy].source = r.file[app].source
		}
		return consent.EmptyVolumes && r.file[proxy].source == r.file[app].source
	case 11:
		r.file[db].source = pick(o, foreignVolume, anonymous)
		r.consents[db] = project.Consent{EmptyVolumes: r.file[db].source == foreignVolume, Revision: r.number}
		return false
	case 12:
		r.file[db].name = pick(o, "db", "store")
		hasAnonymous := slices.ContainsFunc(o.boxes, func(b *box) bool { return b.role == db && len(b.Mounts[0].Volume) == 64 })
		return o.last[db].source != anonymous || hasAnonymous && !o.wasDeleted // after that, the node cannot tell a rename from a return
	default:
		d.setting = o.random.IntN(3)
	}
	return true
}

// try is a node's trial, without a settle time.
func (o *operator) try(ctx context.Context, r spec.Request) error {
	o.pass(time.Millisecond) // so that no start is as old as the trial
	e := o.executor()
	o.mayMigrate = true
	_, err := e.Converge(ctx, r)
	o.mayMigrate = false
	for err == nil {
		var v project.Verdict
		v, err = e.Check(ctx, r)
		switch {
		case err != nil, ctx.Err() != nil, v.Problem == "":
			o.isOnTrial = err != nil || ctx.Err() != nil
			return cmp.Or(err, ctx.Err())
		case v.Final, o.now.After(e.Deadline):
			return v.Err()
		}
		o.idle(conversion / 2)
	}
	return err
}

func (o *operator) preview(r spec.Request) decide.Plan {
	r.Preview = true
	facts, err := o.Observe(context.Background(), r)
	o.check(err == nil, "cannot observe: %v", err)
	p, err := decide.Make(facts, false)
	o.check(err == nil, "cannot plan: %v", err)
	return p
}

func (o *operator) deploy() {
	next, isHarmless := o.edit()
	request := o.request(next, spec.Trial, o.assigned.file)
	o.log("deploy")
	for _, s := range request.Services {
		if s.Changed {
			o.log("  file:", s.DefinitionID, "--empty-volumes="+strconv.FormatBool(s.Consent.EmptyVolumes))
		}
	}
	worked := o.assigned.file != file{} && !o.isMigrating() && o.difference(o.assigned.file, false) == ""
	isHarmless = isHarmless && worked && o.difference(o.assigned.file, true) == ""
	shown := o.preview(request)
	if err := shown.Refusal(); err != nil {
		o.note("refused", err.Error())
		o.check(!isHarmless, "a harmless change is refused")
		if !o.oneIn(4) { // otherwise the node could not be asked, and has to guard itself
			return
		}
	}
	if shown.Refusal() == nil {
		o.agree(request, shown.Steps)
	}
	err := o.runTrial(next, request)
	o.agreed = nil
	o.check(err == nil || !isHarmless || o.isDisturbed, "a harmless change has failed: %v", err)
	if err == nil && worked && !o.isDisturbed {
		difference := o.difference(next.file, isHarmless)
		o.check(difference == "", "a deploy has succeeded, but %s", difference)
		o.checkSteps(shown.Steps)
	}
	// A flaw that nothing on this node could show is found on the next.
	isFlawed := slices.ContainsFunc(next.file[:], func(d definition) bool { return d.flaw != sound || d.duration > timeout })
	if err == nil && (isFlawed || next.file[proxy].source != next.file[app].source || o.oneIn(10)) {
		err = errors.New("another node has failed")
	}
	if err != nil {
		o.log("failed:", err.Error())
		crashedAtOnce := next.file[proxy].flaw == crashes && worked && !o.isDisturbed
		o.check(!crashedAtOnce || len(o.irreversible) == 0, "a harmless failure has come after the steps of %v", o.irreversible)
		o.revert()
		return
	}
	o.note("deployed")
	o.assigned, o.last = next, cmp.Or(next.file, o.last)
}

// agree limits a request to the irreversible steps that were shown. The node may change before its turn.
func (o *operator) agree(request spec.Request, steps []project.PlannedStep) {
	o.agreed = map[string]bool{}
	for _, line := range steps {
		o.agreed[line.Service] = line.Step.Irreversible != ""
	}
	for i, s := range request.Services {
		request.Services[i].Limits.MustBeReversible = !o.agreed[s.Name]
	}
	if o.oneIn(10) {
		o.note("repair before the turn")
		_ = o.converge(context.Background(), spec.Repair) // a migration may prevent it
		o.serveClients()
		o.isDisturbed = true
	}
}

func (o *operator) runTrial(next revision, request spec.Request) (err error) {
	for role, d := range next.file {
		if d.version != o.assigned.file[role].version || next.consents[role].Downgrade {
			o.asked[role] = d.version
		}
	}
	for role, consent := range next.consents {
		if !consent.EmptyVolumes {
			continue
		}
		o.givenUp[role], o.owed[role] = o.owed[role], ""
		for _, b := range o.where(func(b *box) bool { return b.role == role && b.runs() }) {
			o.givenUp[role] = b.location()
		}
	}
	hasCrashed := o.disturbed(100, func(ctx context.Context) { err = o.try(ctx, request) })
	if hasCrashed && o.oneIn(2) {
		o.note("resumed")
		err = o.try(context.Background(), request)
	}
	o.asked = [roles]int{}
	return err
}

func (o *operator) revert() {
	if o.oneIn(2) {
		o.log("clients")
		o.serveClients()
	}
	var notes []string
	var err error
	attempt := func(ctx context.Context) {
		notes, err = o.executor().Revert(ctx, o.request(o.assigned, spec.Revert, file{}))
	}
	o.isDisturbed = false
	o.disturbed(100, attempt)
	if o.isDisturbed {
		attempt(context.Background())
	}
	o.checkRuns("a revert", err)
	if err != nil && o.oneIn(2) { // the unit of the boot tries again, and the next deploy may come first
		o.begin()
		o.deploy()
	}
	if err != nil {
		o.pass(2 * timeout)
		err := o.converge(context.Background(), spec.Boot)
		o.check(err == nil || o.isMigrating(), "a revert waits forever: %v", err)
		o.checkRuns("the migration", err)
		return
	}
	if o.difference(o.assigned.file, true) == "" {
		o.note("reverted")
		return
	}
	o.note("partly reverted", notes...)
	o.check(len(notes) > 0, "a revert has not said what it has left")
}
