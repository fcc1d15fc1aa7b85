package save

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/policy"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/restore"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file restores a new snapshot on trial, into scratch space. See docs/adr/0154-trials.md.

// recipe changes with what decides whether a snapshot can be restored.
func (b *backup) recipe() string {
	image := ""
	if len(b.repo.Settings.Dump) > 0 || b.db.described != nil {
		image = b.repo.Service.ImageDigest()
	}
	return fmt.Sprintf("%.4x", sha256.Sum256(fmt.Appendf(nil, "%q %q %q %v %q", image, b.repo.Settings.Dump, b.repo.Settings.Restore, b.repo.Settings.OnlyVerifies, b.repo.Service.SavedData())))
}

func (b *backup) prove(ctx context.Context, acceptsSize bool) error {
	if b.isEmpty() {
		b.op.Notef("the snapshot of %s has no data yet, so no trial restore could prove it", b.repo.Service.Name)
		return nil
	}
	if b.db.doubt != "" {
		const format = "%s; in its x-corebox.backup, \"stop: true\" stops it for the copy, and \"dump\" saves it with a command of yours"
		return b.leaveUnproved(ctx, fmt.Sprintf(format, b.db.doubt))
	}
	isDue := b.isSuspect || b.db.isOnlyDump || policy.IsTrialDue(b.repo.Owner.Own(b.earlier), b.snapshot, b.repo.Settings.TrialInterval)
	if !isDue {
		return nil
	}
	if err := b.findSnapshot(ctx); err != nil { // for its Tree
		return err
	}
	result, proof := transfer.Restored, "restored on trial"
	if len(b.repo.Settings.Dump) == 0 && b.db.described == nil { // many a damaged database passes its health check
		result, proof = transfer.Verified, "verified, and an instance has started on its files"
	}
	err := b.restoreOnTrial(ctx)
	if errors.Is(err, diskspace.ErrNoSpace) && !b.failedBefore() {
		err = restore.Hindrance("the node has no free space for a trial restore")
	}
	reason, isHindered := errors.AsType[restore.Hindrance](err)
	if isHindered && b.db.isOnlyDump {
		return b.leaveUnproved(ctx, "it has only a dump, and that was not loaded, because "+string(reason))
	}
	if isHindered {
		result, proof = transfer.Verified, observe.Redact(b.op.Local, strings.TrimSuffix("verified by reading its files, because "+string(reason), ", because "))
		err = b.readBack(ctx)
	}
	isEmpty := errors.Is(err, restore.ErrEmptyDump) || errors.Is(err, restore.ErrWrongDump)
	advice := fmt.Sprintf("if the service has no data yet, agree with 'appctl backup -p %s %s --accept-size'", b.op.Local.Group, b.repo.Service.Name)
	switch {
	case isEmpty && acceptsSize:
		proof += ", but its dump looks empty"
	case errors.Is(err, restore.ErrEmptyDump): // a failure would hold up the first migration of a new database
		b.saved.Warning = cmp.Or(b.saved.Warning, fmt.Sprintf("%v, so its trial restore proves nothing; correct its dump command or, %s", err, advice))
		return b.retag(ctx, "--add", transfer.TrialTag+transfer.Empty)
	case isEmpty:
		return b.reject(ctx, fmt.Errorf("the snapshot is saved, but %w or, %s", err, advice))
	case err != nil && b.db.description.HasDumps():
		return b.reject(ctx, fmt.Errorf("the snapshot is saved, but its trial restore has failed: %w; \"stop: true\" in its x-corebox.backup saves the files at rest", err))
	case err != nil:
		return b.reject(ctx, fmt.Errorf("the snapshot is saved, but its trial restore has failed: %w", err))
	}
	b.op.Notef("the snapshot of %s was %s", b.repo.Service.Name, proof)
	b.proof = proof
	tags := []string{transfer.TrialTag + result, fmt.Sprintf("%s%.16s", transfer.TreeTag, b.snapshot.Tree)}
	if b.needsDump {
		tags = append(tags, transfer.UsedDump)
		b.saved.Warning = cmp.Or(b.saved.Warning, "its files have failed their trial restore and its dump has passed, so each backup takes a dump and loads it")
	}
	return b.retag(ctx, "--add", strings.Join(tags, ","))
}

// leaveUnproved is for a snapshot that may not be restorable, although no trial has failed.
func (b *backup) leaveUnproved(ctx context.Context, why string) error {
	b.saved.Warning = cmp.Or(b.saved.Warning, observe.Redact(b.op.Local, "the snapshot is unproved, because "+why))
	return b.retag(ctx, "--add", transfer.TrialTag+transfer.Unproved)
}

// readBack has restic check each block against its hash.
func (b *backup) readBack(ctx context.Context) error {
	err := b.repo.Do(ctx, "dump", "--no-lock", "--no-cache", b.snapshot.ID, "/")
	if err != nil || b.taken.id == "" {
		return err
	}
	dump, err := b.repo.DumpOf(ctx, b.snapshot)
	if err != nil {
		return err
	}
	return b.repo.Do(ctx, "dump", "--no-lock", "--no-cache", dump.ID, transfer.DumpPath)
}

// failedBefore reports whether the last trial has, and nothing was changed since. To verify the files would only hide that.
func (b *backup) failedBefore() bool {
	for _, s := range slices.Backward(b.repo.Owner.Own(b.earlier)) {
		if result := s.Tag(transfer.TrialTag); result != "" {
			return result == transfer.Failed && s.Tag(transfer.RecipeTag) == b.recipe()
		}
	}
	return false
}

// reject marks the snapshot, and takes it out of its series, in which it would displace a good snapshot. It returns the failure.
func (b *backup) reject(ctx context.Context, failure error) error {
	if ctx.Err() != nil { // it was only stopped
		return failure
	}
	err := b.retag(ctx, "--add", transfer.TrialTag+transfer.Failed, "--remove", transfer.ByTag+b.snapshot.Tag(transfer.ByTag))
	if err != nil {
		return fmt.Errorf("%w; cannot mark the snapshot as failed: %v", failure, err)
	}
	return failure
}

func (b *backup) restoreOnTrial(ctx context.Context) error {
	// A restore would refuse such a snapshot before it downloads any data.
	if _, err := b.repo.ReadDefinition(ctx, b.snapshot.ID); err != nil {
		return fmt.Errorf("cannot read its definitions: %w", err)
	}
	if err := b.findHindrance(ctx); err != nil {
		return err
	}
	needed := b.capture.bytes
	if len(b.repo.Settings.Dump) > 0 || b.db.isOnlyDump {
		needed += b.usageOfDumped()
	}
	dir, err := b.op.Scratch(needed, b.capture.data)
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // for the space; the end of the operation reports it
	if err := diskspace.Require(map[string]int64{dir: needed}); err != nil {
		return err
	}
	t := restore.NewVerification(b.repo, b.snapshot, b.capture.data, b.capture.remote)
	try := t.TryFiles
	if len(b.repo.Settings.Dump) > 0 {
		try = t.TryDump
	} else if b.db.described != nil {
		try = t.TryServer
	}
	err = b.op.WithInstanceSpace(ctx, []string{dir}, func(ctx context.Context) error { return try(ctx, dir) })
	b.needsDump = t.HasUsedDump
	return err
}

// findHindrance leaves a dump to be tried in any case, because its restore needs an instance too.
func (b *backup) findHindrance(ctx context.Context) error {
	s := spec.Decode(b.repo.Service)
	switch {
	case b.repo.Settings.TrialInterval == project.NoTrials:
		return restore.Hindrance("trials are off")
	case b.repo.Settings.OnlyVerifies:
		return restore.Hindrance("trial-start is off")
	case len(b.repo.Settings.Dump) > 0, b.db.described != nil:
		return nil
	case b.repo.Settings.IsInherited: // nobody has asked for a second instance, and its start would prove little
		return restore.Hindrance("")
	case len(s.Dependencies) > 0:
		return restore.Hindrance("the service cannot start without " + s.Dependencies[0].Name)
	}
	image, err := b.op.Boxd().ImageInspect(ctx, s.Image.Name)
	if err != nil {
		return err
	}
	check := s.Healthcheck()
	if len(check.Test) == 0 && image.Config != nil && image.Config.Healthcheck != nil {
		check.Test = image.Config.Healthcheck.Test
	}
	if check.Disable || len(check.Test) == 0 || check.Test[0] == "NONE" {
		return restore.Hindrance("the service has no healthcheck")
	}
	return nil
}
