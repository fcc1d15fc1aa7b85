package restore

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/corebox-os/corebox/pkg/app/backup/database"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/staging"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

// A Hindrance is why a trial cannot start the service, through no fault of the snapshot.
type Hindrance string

func (h Hindrance) Error() string { return string(h) }

// A Verification restores a new snapshot into a scratch directory, and starts a second instance on that.
type Verification struct {
	op          *operation.Operation
	repo        *repository.Repository
	restorer    *restorer
	snapshot    transfer.Snapshot
	data        []locate.Location
	remote      []locate.Location // on a network file system, and saved only by a dump
	HasUsedDump bool              // after the files of its server had failed
}

// NewVerification takes the data that the snapshot has, and the data that only its dump stands for.
func NewVerification(r *repository.Repository, s transfer.Snapshot, data, remote []locate.Location) *Verification {
	return &Verification{op: r.Op, repo: r, restorer: newRestorer(r), snapshot: s, data: data, remote: remote}
}

func (t *Verification) TryDump(ctx context.Context, dir string) error {
	facts, err := t.op.Look(ctx, t.repo.Service)
	if err != nil {
		return err
	}
	var arrivals []staging.Arrival
	for i, target := range locate.WritableDirs(facts.Services[0], len(t.repo.Settings.Dump) > 0) {
		m, _ := facts.Services[0].MountAt(target)
		if at := slices.IndexFunc(t.data, func(l locate.Location) bool { return l.Target == target }); at >= 0 {
			m.MountedPlace = t.data[at].Place // the definition does not say where an anonymous volume is
		}
		arrivals = append(arrivals, staging.Arrival{Location: locate.Location{Mount: transfer.Mount{Target: target}, Place: m.MountedPlace}, Staged: filepath.Join(dir, strconv.Itoa(i))})
	}
	loaded, _, err := t.restorer.loadDump(ctx, t.snapshot, dir, setup{arrivals: arrivals, isTrial: true})
	if err != nil {
		return err
	}
	defer loaded.remove(ctx)
	if err := loaded.restart(ctx); err != nil {
		return err
	}
	return loaded.judge(ctx, t.remote, loaded.dumpSize(ctx), dir)
}

// judge counts a load as a restore only if a real restore could put its result in place.
func (i *instance) judge(ctx context.Context, remote []locate.Location, bytes int64, dir string) error {
	stranded := i.unrestorable(remote)
	if err := i.checkLoaded(ctx, bytes, dir); err != nil {
		return err
	}
	if len(stranded) > 0 {
		return Hindrance(stranded[0] + " is on a network file system, and cannot be restored")
	}
	return nil
}

// arrivalsIn returns an arrival for each location of the snapshot's data.
func (t *Verification) arrivalsIn(dir string) (arrivals []staging.Arrival) {
	for i, l := range t.data {
		arrivals = append(arrivals, staging.Arrival{Location: l, Staged: filepath.Join(dir, strconv.Itoa(i))})
	}
	return arrivals
}

// TryServer restores a server as a restore would. A server without dumps reads all its files at its start.
func (t *Verification) TryServer(ctx context.Context, dir string) error {
	server, err := t.restorer.readServer(ctx, t.snapshot)
	if err != nil {
		return err
	}
	u := setup{arrivals: t.arrivalsIn(dir), isTrial: true}
	if isOfServer(t.snapshot) {
		copies := &serverRestore{op: t.op, repo: t.repo, restorer: t.restorer, snapshot: t.snapshot, server: server, setup: u, hasMount: true}
		_, err := copies.run(ctx)
		t.HasUsedDump = err == nil && copies.filesHaveFailed()
		return err
	}
	if err := t.restorer.downloadAll(ctx, t.snapshot, u.arrivals); err != nil {
		return err
	}
	_, err = t.restorer.startOnFiles(ctx, database.Loading{Description: server.Description}, u)
	return err
}

// TryFiles blames the snapshot only if the service works without any data. Otherwise it cannot start alone.
func (t *Verification) TryFiles(ctx context.Context, dir string) error {
	arrivals := t.arrivalsIn(dir)
	if err := t.restorer.downloadAll(ctx, t.snapshot, arrivals); err != nil {
		return err
	}
	t.op.Notef("starting an instance of %s on the snapshot, without a network", t.repo.Service.Name)
	restored, failure := t.restorer.startInstance(ctx, setup{arrivals: arrivals, hasData: true, isTrial: true})
	restored.remove(ctx)
	if failure == nil || errors.As(failure, new(Hindrance)) {
		return failure
	}
	empty, err := t.restorer.startInstance(ctx, setup{arrivals: arrivals, isTrial: true})
	empty.remove(ctx)
	if err != nil {
		return Hindrance("the service cannot start alone")
	}
	return fmt.Errorf("%w, although one without data works; if the data makes it need the network, set 'trial-start: false'", failure)
}
