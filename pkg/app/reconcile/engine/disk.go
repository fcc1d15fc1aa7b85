package engine

import (
	"github.com/corebox-os/corebox/pkg/app/census"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/shipping"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func (e *Engine) Load() (state.Record, error) { return state.Load(e.Local) }

func (e *Engine) Save(r state.Record) error { return r.Save(e.Local) }

func (e *Engine) SetHold(h project.Hold) error { return e.Local.SetHold(h) }

func (e *Engine) SetJournal(j state.OperationJournal) (err error) {
	j.Swaps, err = asRenames(j.Swaps)
	if err != nil {
		return err
	}
	return atomicfile.Write(e.Local.Path(project.JournalFile), spec.Encode(j), 0o600)
}

func (*Engine) Deliver(f *state.Facts, s spec.Service, treatments map[string]state.Treatment) error {
	return shipping.Deliver(f, s, treatments)
}

func (*Engine) Sweep(f *state.Facts, treatments map[string]state.Treatment) error {
	return shipping.Sweep(f, treatments)
}

func (e *Engine) MarkBooted(service string) error {
	return census.WriteMark(observe.BootMark(e.Local, service), "")
}

func (*Engine) NoteRollBack(f *state.Facts) error { return shipping.NoteRollBack(f) }
