// Package clusterrepo stores the saved cluster in its repository, on a replica, and loads its blobs back. Package session calls it.
package clusterrepo

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file saves the cluster itself, on a replica. See docs/adr/0180-the-saved-cluster.md.

// clusterDir has the lock of the work on the saved cluster, and its files while that lasts. It is on the blob store's disk.
const clusterDir = "/var/lib/corebox/saved-cluster"

// inStaging makes the operation exclusive, and gives it an empty directory. It removes what an interrupted one has left.
func inStaging(ctx context.Context, r *repository.Repository, work func(dir string) error) error {
	unlock, err := r.Op.BeginAt(ctx, filepath.Join(r.Op.Node.Root, clusterDir, "lock"))
	if err != nil {
		return err
	}
	defer unlock()
	dir := filepath.Join(r.Op.Node.Root, clusterDir, "staging")
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // the next operation tries again
	return work(dir)
}

// A clusterBackup is one attempt to save the cluster.
type clusterBackup struct {
	op      *operation.Operation
	repo    *repository.Repository
	request transfer.ClusterSave
	cluster savedcluster.Cluster
	digests []string            // of its blobs, sorted
	all     []transfer.Snapshot // with the new one last, once that is proved

	keepsExpired bool // the destination has refused to delete them
}

// BackUp takes the decoded file of the request. The reply has the snapshots that it knows of, also with an error.
func BackUp(ctx context.Context, r *repository.Repository, cluster savedcluster.Cluster, request transfer.ClusterSave) (transfer.Reply, error) {
	r.IdentifyAs(savedcluster.Owner(cluster.ID), cluster.SavedBy)
	r.Census = func(context.Context) (restic.Census, error) { return censusOf(cluster), nil }
	b := &clusterBackup{op: r.Op, repo: r, request: request, cluster: cluster}
	err := inStaging(ctx, r, func(dir string) error { return b.run(ctx, dir) })
	return transfer.Reply{Snapshots: b.all, KeepsExpired: b.keepsExpired}, err
}

func censusOf(cluster savedcluster.Cluster) restic.Census {
	return restic.Census{
		Cluster:  cluster.ID,
		Members:  lists.Map(cluster.Nodes, func(n savedcluster.Node) string { return n.Name }),
		Replaced: lists.Map(cluster.Replaces, func(a savedcluster.Ancestor) string { return a.ID }),
	}
}

func (b *clusterBackup) run(ctx context.Context, dir string) error {
	if err := b.openOrCreate(ctx); err != nil {
		return err
	}
	if b.request.Repairs && b.repo.Check(ctx) != nil {
		if err := b.repo.RepairIndex(ctx); err != nil {
			return err
		}
	}
	if err := b.stageFiles(dir); err != nil {
		return err
	}
	s, err := b.upload(ctx, dir)
	if err != nil {
		return err
	}
	if err := b.prove(ctx, s.ID); err != nil {
		return errors.Join(err, b.discount(ctx, s))
	}
	b.all = append(b.all, s)
	if !b.request.NeedsUpkeep || b.request.Repairs { // which may have given snapshots other IDs
		return nil
	}
	err = b.expire(ctx)
	b.keepsExpired = errors.Is(err, restic.ErrAppendOnly)
	if err != nil && !b.keepsExpired {
		return fmt.Errorf("the snapshot is saved, but the old ones stay: %w", err)
	}
	return nil
}

func (b *clusterBackup) openOrCreate(ctx context.Context) (err error) {
	b.all, err = b.repo.Snapshots(ctx)
	switch isMissing := errors.Is(err, restic.ErrNoRepository); {
	case isMissing && b.request.MayCreate:
		return b.repo.Create(ctx)
	case isMissing:
		return fmt.Errorf("%w, although there were backups; if its disk is not mounted, bring it back; setting the destination again creates it anew", err)
	case err == nil && b.request.IsSuspect: // restic may have been killed, and its lock would hold up another node's prune
		return b.repo.RemoveStaleLocks(ctx)
	}
	return err
}

// stageFiles links the blobs, to which nothing ever writes.
func (b *clusterBackup) stageFiles(dir string) error {
	if err := os.Mkdir(filepath.Join(dir, savedcluster.BlobsPath), 0o700); err != nil {
		return err
	}
	for group, digests := range b.cluster.Blobs() {
		for _, digest := range digests {
			err := os.Link(blobFile(b.op.Node.Root, group, digest), filepath.Join(dir, savedcluster.BlobsPath, digest))
			if err != nil && !errors.Is(err, os.ErrExist) { // groups may share it
				return fmt.Errorf("cannot save an image or the files of %s: %w", group, err)
			}
			b.digests = append(b.digests, digest)
		}
	}
	if err := stageImages(b.op.Node.Root, dir, b.cluster); err != nil {
		return err
	}
	b.digests = slices.Compact(slices.Sorted(slices.Values(b.digests)))
	return os.WriteFile(filepath.Join(dir, savedcluster.ClusterPath), b.request.File, 0o600)
}

func (b *clusterBackup) upload(ctx context.Context, dir string) (transfer.Snapshot, error) {
	s := transfer.Snapshot{Time: b.cluster.Time, Group: savedcluster.Name, Tags: b.cluster.Tags(b.request.By), Paths: []string{savedcluster.BlobsPath, savedcluster.ClusterPath, savedcluster.ImagesPath}}
	s.Tags = slices.Concat(s.Tags, b.recordTags(), backupset.KeepTags(b.repo.Settings.Keep, b.repo.Settings.KeepWithin))
	args := []string{"backup", "--host", s.Group, "--tag", strings.Join(s.Tags, ","), "--time", s.Time.UTC().Format("2006-01-02 15:04:05.000000000")}
	// A new link changes the ctime of a blob, whose name says what it has.
	if made := b.repo.Owner.Made(b.all); len(made) > 0 && !b.request.IsSuspect {
		args = append(args, "--parent", made[len(made)-1].ID, "--ignore-ctime")
	} else {
		args = append(args, "--force")
	}
	mounts := lists.Map(s.Paths, func(name string) mount.Mount { return operation.Bind(filepath.Join(dir, name), name, true) })
	summary, err := b.repo.BackUp(ctx, repository.Run{Args: append(args, s.Paths...), Mounts: mounts}, b.ownDisks())
	s.ID = summary.ID
	if errors.Is(err, restic.ErrIncomplete) && summary.ID != "" {
		return s, errors.Join(err, b.discount(ctx, s))
	}
	if err == nil && summary.ID == "" {
		err = errors.New("restic has not named the new snapshot")
	}
	return s, err
}

// recordTags make a backup of the one snapshot, so that its order needs no clock.
func (b *clusterBackup) recordTags() []string {
	h, point := backupset.Read(b.all, savedcluster.Name), operation.NewID()
	a := backupset.Attempt{Cluster: b.cluster.ID, Node: b.cluster.SavedBy, Run: point, Now: b.cluster.Time, Services: []string{savedcluster.Tag}}
	return slices.Concat(h.Next(a).Tags(), []string{transfer.PointTag + point}, h.Record(a, map[string]string{savedcluster.Tag: point}, nil).Tags())
}

// discount takes a snapshot out of its series, so that it is never chosen unasked and displaces no good one.
func (b *clusterBackup) discount(ctx context.Context, s transfer.Snapshot) error {
	return b.repo.Do(ctx, "tag", "--set", strings.Join(transfer.AsIncomplete(s.Tags), ","), s.ID)
}

func (b *clusterBackup) ownDisks() []string {
	if b.repo.Settings.IsInDirectory() {
		return []string{observe.RealPath(b.repo.Settings.Repository)}
	}
	return nil
}

// prove reads the file back as a recovery would. The upkeep also reads every blob.
func (b *clusterBackup) prove(ctx context.Context, id string) error {
	if err := b.check(ctx); err != nil {
		return err
	}
	err := b.repo.ReadFrom(ctx, id, savedcluster.ClusterPath, b.checkFile)
	if err == nil && b.request.NeedsUpkeep && len(b.digests) > 0 {
		err = b.repo.ReadFrom(ctx, id, savedcluster.BlobsPath, func(archive io.Reader) error { return checkBlobs(archive, b.digests) })
	}
	if err != nil {
		return fmt.Errorf("the snapshot has failed its trial restore: %w", err)
	}
	return nil
}

// check is needed because restic uploads nothing that the repository's index has, even if its file is gone.
func (b *clusterBackup) check(ctx context.Context) error {
	check := b.repo.CheckFiles
	if b.request.Repairs {
		check = b.repo.CheckAfterRepair
	} else if b.request.NeedsUpkeep {
		check = b.repo.Check
	}
	err := check(ctx)
	if errors.Is(err, restic.ErrInconsistent) && !b.request.Repairs {
		return errcode.NeedsRepair.Mark(fmt.Errorf("the repository fails its check; setting the destination again with 'appctl backups DESTINATION' repairs it: %w", err))
	}
	if err != nil {
		return fmt.Errorf("the repository fails its check: %w", err)
	}
	return nil
}

func (b *clusterBackup) checkFile(content io.Reader) error {
	sum := sha256.New()
	if _, err := savedcluster.Decode(io.TeeReader(content, sum)); err != nil {
		return err
	}
	if [sha256.Size]byte(sum.Sum(nil)) != sha256.Sum256(b.request.File) {
		return errors.New("it differs from what was saved")
	}
	return nil
}

// checkBlobs takes a tar archive, which must have a file with each of some digests.
func checkBlobs(archive io.Reader, digests []string) error {
	intact := map[string]bool{}
	for files := tar.NewReader(archive); ; {
		_, err := files.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		digest, err := digestOf(files)
		if err != nil {
			return err
		}
		intact[digest] = true
	}
	if at := slices.IndexFunc(digests, func(digest string) bool { return !intact[digest] }); at >= 0 {
		return fmt.Errorf("the file %s of %s is missing or damaged", digests[at], project.BlobDir)
	}
	return nil
}

// expire applies the setting's retention to this cluster's snapshots.
func (b *clusterBackup) expire(ctx context.Context) error {
	if isReplaced := !savedcluster.ReplacedAt(b.all, b.cluster.ID).IsZero(); isReplaced { // its successor may still need a snapshot
		return nil
	}
	ids := backupset.Expired(b.all, backupset.Retention{Cluster: b.cluster.ID, Group: savedcluster.Name, Project: []string{savedcluster.Tag}})
	if len(ids) == 0 {
		return nil
	}
	if err := b.repo.Forget(ctx, ids...); err != nil {
		return err
	}
	return b.repo.Prune(ctx, b.ownDisks())
}
