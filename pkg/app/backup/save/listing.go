package save

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/runs"
)

// This file lists the snapshots and the files of each repository once for a run of backups, while the first copy of the files is made.

// A backupRun has what the backups of one request share, because some backups have the same repository.
type backupRun struct {
	request      transfer.Backup
	all          []*backup
	counter      backupset.ID // the last backup in any of the group's repositories
	repositories map[string]*sharedRepository
	leave        func() // set while the node has its turn at the group's repository

	lasting  context.Context // outlasts the steps of a backup
	stop     context.CancelFunc
	listings sync.WaitGroup
}

// newRun returns a run that the caller ends.
func newRun(ctx context.Context, request transfer.Backup, all []*backup) *backupRun {
	r := &backupRun{request: request, all: all, repositories: map[string]*sharedRepository{}}
	r.lasting, r.stop = context.WithCancel(ctx)
	return r
}

func (r *backupRun) end() {
	r.stop()
	r.listings.Wait()
	if r.leave != nil {
		r.leave()
	}
}

// A sharedRepository is what a run knows of a repository.
type sharedRepository struct {
	upkeep
	listing    *listing // that was begun early, until a backup has taken its result
	isOpen     bool
	isUnlocked bool
	all        []transfer.Snapshot // once it is open
	history    backupset.History   // of those
	id         backupset.ID        // of the new backup, from its first upload on
	isSealed   bool
	// checkFiles returns the result of Repository.CheckFiles, which may have run meanwhile. It is nil if a whole check is due.
	checkFiles func() error
}

// A listing is the request of one backup for a repository's snapshots.
type listing struct {
	of   *backup
	done chan struct{} // is closed once the fields below are set
	all  []transfer.Snapshot
	err  error
}

// attach gives a backup what the run knows of its repository. The first backup begins the listing.
func (r *backupRun) attach(ctx context.Context, b *backup) error {
	b.shared = r.repositories[b.repo.Settings.Repository]
	if b.shared != nil {
		return nil
	}
	known, err := b.readUpkeep(ctx)
	if err != nil {
		return err
	}
	records, err := runs.ReadGroup(ctx, b.task.Store, b.op.Local.Group)
	if err != nil {
		return err
	}
	if last := runs.LastBackup(records); last.Number > r.counter.Number {
		r.counter = last
	}
	b.shared = &sharedRepository{upkeep: upkeep{Upkeep: known, isRepairing: r.request.Repairs}}
	b.shared.defersCut = r.request.Repairs && r.request.DefersCut && b.repo.Settings.IsInherited
	r.repositories[b.repo.Settings.Repository] = b.shared
	if b.repo.Settings.MisreadPassword != "" { // the listing may change the backup's settings
		b.shared.checkFiles = sync.OnceValue(func() error { return b.repo.CheckFiles(r.lasting) })
		return nil
	}
	l, lister := &listing{of: b, done: make(chan struct{})}, *b.repo // the backup changes its own meanwhile
	b.shared.listing = l
	r.listings.Go(func() {
		defer close(l.done)
		l.all, l.err = lister.Snapshots(r.lasting)
	})
	if !b.needsCheck(r.request) {
		checker := *b.repo
		checker.OnStall = nil
		checkFiles := sync.OnceValue(func() error { return checker.CheckFiles(r.lasting) })
		b.shared.checkFiles = checkFiles
		r.listings.Go(func() { _ = checkFiles() }) // check takes the result
	}
	return nil
}

// list asks again after another service's listing has failed, because that may have other credentials.
func (b *backup) list(ctx context.Context) ([]transfer.Snapshot, error) {
	l := b.shared.listing
	if l == nil {
		return b.repo.Snapshots(ctx)
	}
	select {
	case <-l.done:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	b.shared.listing = nil
	if l.err != nil && l.of != b {
		return b.repo.Snapshots(ctx)
	}
	return l.all, l.err
}

// awaitRepository sets the earlier snapshots, and creates a repository that is missing. It may be repeated.
// It must come BEFORE the repository is written to, and before a service is stopped or paused for nothing.
func (b *backup) awaitRepository(ctx context.Context) error {
	if !b.shared.isOpen {
		all, unlisted := b.list(ctx)
		if err := b.repo.Open(ctx, unlisted, b.mayCreate); err != nil {
			return err
		}
		b.shared.isOpen, b.shared.all = true, all
		b.shared.history = backupset.Read(all, b.op.Local.Group)
		if len(all) == 0 { // it may have taken the place of another
			b.shared.Upkeep = runs.Upkeep{ID: b.shared.ID, Serial: b.shared.Serial}
		}
	}
	if b.last.Failure != "" && !b.shared.isUnlocked { // restic may have been killed, and its lock would hold up another node's prune
		b.shared.isUnlocked = true
		if err := b.repo.RemoveStaleLocks(ctx); err != nil {
			return err
		}
	}
	if err := b.beginRepair(ctx); err != nil {
		return err
	}
	b.earlier = b.shared.all
	if last := b.last; b.repo.Settings.IsInDirectory() && b.repo.WasUsed(last) && last.Node != b.task.NodeName && transfer.Lacks(b.earlier, last.Snapshot) {
		const format = "its repository is a directory, and the snapshots up to %s have stayed on %s"
		b.saved.Warning = cmp.Or(b.saved.Warning, fmt.Sprintf(format, runs.Format(last.Snapshot), last.Node))
	}
	return nil
}
