// Package repository is a node's client of restic, which it runs in a container. It does not decide what is saved, kept or restored.
package repository

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Repository belongs to one service, or to all services that inherit their backups.
// Its snapshots have the group as their host, and the service as their tag.
type Repository struct {
	Op        *operation.Operation
	Settings  *project.Backup
	Service   project.Service
	Owner     transfer.Owner
	hostname  string             // in restic's locks
	IsMisread bool               // MisreadPassword is in use
	OnStall   func(cause string) // if set, it hears why restic keeps trying, and "" when that is over
	// OnIdle, if set, hears why restic has done no work for half a minute, and "" whenever it works.
	OnIdle     func(cause string)
	HasNoCache bool
	// IsOfTurn leaves a container that outlives this process to the group's next operation, although Op is not exclusive.
	IsOfTurn bool
	// Census, if set, is asked when a lock is in the way.
	Census func(context.Context) (restic.Census, error)
}

// Of returns the repository of a service that has backups.
func Of(o *operation.Operation, s project.Service) (*Repository, error) {
	r := &Repository{Op: o, Settings: s.Tasks().Backup, Service: s}
	if r.Settings == nil {
		return nil, fmt.Errorf("service %s has no backup on this node", s.Name)
	}
	if o.IsExclusive() {
		if err := o.OpenJournal(); err != nil { // for restic's containers
			return nil, err
		}
	}
	return r, os.MkdirAll(o.Local.Path("restic"), 0o700)
}

// IdentifyAs must come before the repository is written to, or a snapshot is chosen. It takes the name of this node.
func (r *Repository) IdentifyAs(owner transfer.Owner, node string) {
	r.Owner = owner
	r.hostname = restic.Hostname(owner.Cluster, node, owner.Group)
}

// Redact removes the credentials that only this repository's service knows.
func (r *Repository) Redact(text string) string {
	return operation.RedactOf(r.Op.Local, []project.Service{r.Service}, text)
}

// Snapshots returns them in the order of their backups, also the snapshots from when the group or the service had another name.
func (r *Repository) Snapshots(ctx context.Context) ([]transfer.Snapshot, error) {
	output, err := Decode[json.RawMessage](ctx, r, Run{Args: []string{"snapshots"}, isBrief: true})
	if err != nil {
		return nil, err
	}
	all, err := restic.ParseSnapshots(output)
	return backupset.Sort(transfer.WithoutOriginals(all)), err
}

// Open takes the result of a listing, and creates the repository if that is missing.
func (r *Repository) Open(ctx context.Context, unlisted error, mayCreate bool) error {
	switch {
	case unlisted == nil:
		r.NoteDestination()
		return nil
	case !errors.Is(unlisted, restic.ErrNoRepository):
		return unlisted
	case !mayCreate:
		return r.Vanished(unlisted)
	}
	if err := r.checkDestination(); err != nil {
		return err
	}
	return r.Create(ctx)
}

// WasUsed reports whether the service's last good backup went to this repository, which must then exist.
func (r *Repository) WasUsed(last runs.Record) bool {
	return !last.Succeeded.IsZero() && last.IsIn(r.Settings.Repository, r.Service.SavedData())
}

// Vanished explains the absence of a repository that was used.
func (r *Repository) Vanished(err error) error {
	return fmt.Errorf("%w, although there were backups; if its disk is not mounted, or it has stayed on another node, bring it back; 'appctl backup -p %s' would create the repository anew", err, r.Op.Local.Group)
}

// Create never replaces a repository.
func (r *Repository) Create(ctx context.Context) error {
	if rehearsal.IsOn(r.Op.Node.Root) {
		return rehearsal.ErrReadOnly
	}
	if r.isCreatedByAnother(ctx) {
		r.NoteDestination()
		return nil
	}
	if err := r.initialize(ctx); err != nil {
		return fmt.Errorf("cannot create the repository: %w", err)
	}
	r.NoteDestination()
	if !r.Settings.IsInherited {
		r.Op.Notef("created the repository of %s", r.Service.Name)
	}
	return nil
}
