package data

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/database"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file restores a new snapshot on trial, into scratch space. See docs/adr/0154-trials.md.

const defaultTrialInterval = 7 * 24 * time.Hour

// A hindrance is why a trial cannot start the service, through no fault of the snapshot.
type hindrance string

func (h hindrance) Error() string { return string(h) }

// recipe changes with what decides whether a snapshot can be restored.
func (b *backup) recipe() string {
	image := ""
	if len(b.Dump) > 0 || b.described != nil {
		image = b.service.ImageDigest()
	}
	return fmt.Sprintf("%.4x", sha256.Sum256(fmt.Appendf(nil, "%q %q %q %v %q", image, b.Dump, b.Restore, b.OnlyVerifies, b.service.SavedData())))
}

// isTrialDue takes a service's earlier snapshots.
func isTrialDue(earlier []transfer.Snapshot, latest transfer.Snapshot, interval time.Duration) bool {
	if interval == project.NoTrials {
		return false
	}
	interval = cmp.Or(interval, defaultTrialInterval)
	interval -= min(interval/10, time.Hour) // a run that is a little early must not leave it to the next
	for _, s := range slices.Backward(earlier) {
		if s.Tag(transfer.TrialTag) != "" {
			isOld := latest.Time.Sub(s.Time).Abs() >= interval
			hasWorked := s.HasPassed() && !slices.Contains(s.Tags, transfer.UsedDump)
			return isOld || !hasWorked || s.Tag(transfer.RecipeTag) != latest.Tag(transfer.RecipeTag)
		}
	}
	return true
}

func (b *backup) prove(ctx context.Context, acceptsSize bool) error {
	if b.isEmpty() {
		b.notef("the snapshot of %s has no data yet, so no trial could prove it", b.service.Name)
		return nil
	}
	if b.doubt != "" {
		const format = "%s; in its x-corebox.backup, \"stop: true\" stops it for the copy, and \"dump\" saves it with a command of yours"
		return b.leaveUnproved(ctx, fmt.Sprintf(format, b.doubt))
	}
	isDue := b.isSuspect || b.isOnlyDump || isTrialDue(b.owner.Own(b.earlier), b.snapshot, b.TrialInterval)
	if !isDue {
		return nil
	}
	if err := b.findSnapshot(ctx); err != nil { // for its Tree
		return err
	}
	result, proof := transfer.Restored, "restored on trial"
	if len(b.Dump) == 0 && b.described == nil { // many a damaged database passes its health check
		result, proof = transfer.Verified, "verified, and an instance has started on its files"
	}
	err := b.restoreOnTrial(ctx)
	if errors.Is(err, errNoSpace) && !b.failedBefore() {
		err = hindrance("the node has no free space for a trial")
	}
	reason, isHindered := errors.AsType[hindrance](err)
	if isHindered && b.isOnlyDump {
		return b.leaveUnproved(ctx, "it has only a dump, and that was not loaded, because "+string(reason))
	}
	if isHindered {
		result, proof = transfer.Verified, observe.Redact(b.local, strings.TrimSuffix("verified by reading its files, because "+string(reason), ", because "))
		err = b.readBack(ctx)
	}
	isEmpty := errors.Is(err, errEmptyDump) || errors.Is(err, errWrongDump)
	advice := fmt.Sprintf("if the service has no data yet, agree with 'appctl backup -p %s %s --accept-size'", b.local.Group, b.service.Name)
	switch {
	case isEmpty && acceptsSize:
		proof += ", but its dump looks empty"
	case errors.Is(err, errEmptyDump): // a failure would hold up the first migration of a new database
		b.saved.Warning = cmp.Or(b.saved.Warning, fmt.Sprintf("%v, so its trial proves nothing; correct its dump command or, %s", err, advice))
		return b.retag(ctx, "--add", transfer.TrialTag+transfer.Empty)
	case isEmpty:
		return b.reject(ctx, fmt.Errorf("the snapshot is saved, but %w or, %s", err, advice))
	case err != nil && b.description.HasDumps():
		return b.reject(ctx, fmt.Errorf("the snapshot is saved, but its trial restore has failed: %w; \"stop: true\" in its x-corebox.backup saves the files at rest", err))
	case err != nil:
		return b.reject(ctx, fmt.Errorf("the snapshot is saved, but its trial restore has failed: %w", err))
	}
	b.notef("the snapshot of %s was %s", b.service.Name, proof)
	b.proof = proof
	tags := []string{transfer.TrialTag + result, fmt.Sprintf("%s%.16s", transfer.TreeTag, b.snapshot.Tree)}
	if b.needsDump {
		tags = append(tags, transfer.UsedDump)
		b.saved.Warning = cmp.Or(b.saved.Warning, "its files have failed their trial and its dump has passed, so each backup takes a dump and loads it")
	}
	return b.retag(ctx, "--add", strings.Join(tags, ","))
}

// leaveUnproved is for a snapshot that may not be restorable, although no trial has failed.
func (b *backup) leaveUnproved(ctx context.Context, why string) error {
	b.saved.Warning = cmp.Or(b.saved.Warning, observe.Redact(b.local, "the snapshot is unproved, because "+why))
	return b.retag(ctx, "--add", transfer.TrialTag+transfer.Unproved)
}

// readBack has restic check each block against its hash.
func (b *backup) readBack(ctx context.Context) error {
	err := b.do(ctx, "dump", "--no-lock", "--no-cache", b.snapshot.ID, "/")
	if err != nil || b.taken.id == "" {
		return err
	}
	dump, err := b.dumpOf(ctx, b.snapshot)
	if err != nil {
		return err
	}
	return b.do(ctx, "dump", "--no-lock", "--no-cache", dump.ID, transfer.DumpPath)
}

// failedBefore reports whether the last trial has, and nothing was changed since. To verify the files would only hide that.
func (b *backup) failedBefore() bool {
	for _, s := range slices.Backward(b.owner.Own(b.earlier)) {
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
	if err := b.readAsRestore(ctx); err != nil {
		return err
	}
	if err := b.findHindrance(ctx); err != nil {
		return err
	}
	needed := b.bytes
	if len(b.Dump) > 0 || b.isOnlyDump {
		for _, l := range b.data {
			needed += treecopy.Usage(l.place.Path)
		}
	}
	dir, err := b.scratch(needed, b.data)
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // for the space; the end of the operation reports it
	if err := requireSpace(map[string]int64{dir: needed}); err != nil {
		return err
	}
	try := b.tryFiles
	if len(b.Dump) > 0 {
		try = b.tryDump
	} else if b.described != nil {
		try = b.tryServer
	}
	return b.withInstanceSpace(ctx, []string{dir}, func(ctx context.Context) error { return try(ctx, dir) })
}

// readAsRestore fails for what a restore would refuse before it downloads any data.
func (b *backup) readAsRestore(ctx context.Context) error {
	if _, err := b.readDefinition(ctx, b.snapshot.ID); err != nil {
		return fmt.Errorf("cannot read its definitions: %w", err)
	}
	return nil
}

// findHindrance leaves a dump to be tried in any case, because its restore needs an instance too.
func (b *backup) findHindrance(ctx context.Context) error {
	s := spec.Decode(b.service)
	switch {
	case b.TrialInterval == project.NoTrials:
		return hindrance("trials are off")
	case b.OnlyVerifies:
		return hindrance("trial-start is off")
	case len(b.Dump) > 0, b.described != nil:
		return nil
	case b.IsInherited: // nobody has asked for a second instance, and its start would prove little
		return hindrance("")
	case len(s.Dependencies) > 0:
		return hindrance("the service cannot start without " + s.Dependencies[0].Name)
	}
	image, err := b.Docker.Client().ImageInspect(ctx, s.Image.Name)
	if err != nil {
		return err
	}
	check := s.Healthcheck()
	if len(check.Test) == 0 && image.Config != nil && image.Config.Healthcheck != nil {
		check.Test = image.Config.Healthcheck.Test
	}
	if check.Disable || len(check.Test) == 0 || check.Test[0] == "NONE" {
		return hindrance("the service has no healthcheck")
	}
	return nil
}

func (b *backup) tryDump(ctx context.Context, dir string) error {
	facts, err := b.look(ctx, b.service)
	if err != nil {
		return err
	}
	var arrivals []arrival
	for i, target := range writableDirs(facts.Services[0], len(b.Dump) > 0) {
		m, _ := facts.Services[0].MountAt(target)
		if at := slices.IndexFunc(b.data, func(l location) bool { return l.Target == target }); at >= 0 {
			m.Place = b.data[at].place // the definition does not say where an anonymous volume is
		}
		arrivals = append(arrivals, arrival{location: location{Mount: transfer.Mount{Target: target}, place: m.Place}, staged: filepath.Join(dir, strconv.Itoa(i))})
	}
	loaded, _, err := b.loadDump(ctx, b.snapshot, dir, setup{arrivals: arrivals, isTrial: true})
	if err != nil {
		return err
	}
	defer loaded.remove(ctx)
	if err := loaded.restart(ctx); err != nil {
		return err
	}
	return loaded.judge(ctx, b.remote, loaded.dumpSize(ctx), dir)
}

// judge counts a load as a restore only if a real restore could put its result in place.
func (i *instance) judge(ctx context.Context, remote []location, bytes int64, dir string) error {
	stranded := i.unrestorable(remote)
	if err := i.checkLoaded(ctx, bytes, dir); err != nil {
		return err
	}
	if len(stranded) > 0 {
		return hindrance(stranded[0] + " is on a network file system, and cannot be restored")
	}
	return nil
}

// arrivalsIn returns an arrival for each location of the snapshot's data.
func (b *backup) arrivalsIn(dir string) (arrivals []arrival) {
	for i, l := range b.data {
		arrivals = append(arrivals, arrival{location: l, staged: filepath.Join(dir, strconv.Itoa(i))})
	}
	return arrivals
}

// tryServer restores a server as a restore would. A server without dumps reads all its files at its start.
func (b *backup) tryServer(ctx context.Context, dir string) error {
	server, err := b.readServer(ctx, b.snapshot)
	if err != nil {
		return err
	}
	u := setup{arrivals: b.arrivalsIn(dir), isTrial: true}
	if isOfServer(b.snapshot) {
		restore := &serverRestore{repository: b.repository, snapshot: b.snapshot, server: server, setup: u, hasMount: true}
		_, err := restore.run(ctx)
		b.needsDump = err == nil && restore.filesHaveFailed()
		return err
	}
	if err := b.downloadAll(ctx, b.snapshot, u.arrivals); err != nil {
		return err
	}
	_, err = b.startOnFiles(ctx, database.Loading{Description: server.Description}, u)
	return err
}

// tryFiles blames the snapshot only if the service works without any data. Otherwise it cannot start alone.
func (b *backup) tryFiles(ctx context.Context, dir string) error {
	arrivals := b.arrivalsIn(dir)
	if err := b.downloadAll(ctx, b.snapshot, arrivals); err != nil {
		return err
	}
	b.notef("starting an instance of %s on the snapshot, without a network", b.service.Name)
	restored, failure := b.startInstance(ctx, setup{arrivals: arrivals, hasData: true, isTrial: true})
	restored.remove(ctx)
	if failure == nil || errors.As(failure, new(hindrance)) {
		return failure
	}
	empty, err := b.startInstance(ctx, setup{arrivals: arrivals, isTrial: true})
	empty.remove(ctx)
	if err != nil {
		return hindrance("the service cannot start alone")
	}
	return fmt.Errorf("%w, although one without data works; if the data makes it need the network, set 'trial-start: false'", failure)
}
