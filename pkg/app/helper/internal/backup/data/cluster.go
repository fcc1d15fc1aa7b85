package data

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/engine"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/saved"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file saves the cluster itself, on a replica. See docs/adr/0180-the-saved-cluster.md.

// clusterDir has the lock of the work on the saved cluster, and its files while that lasts. It is on the blob store's disk.
const clusterDir = "/var/lib/corebox/saved-cluster"

// clusterRepository belongs to no project, so it has no journal and no cache.
func (s *session) clusterRepository() (*repository, error) {
	if len(s.services) != 1 || s.services[0].Tasks().Backup == nil {
		return nil, errors.New("the request needs one service with backups")
	}
	o := &operation{Node: s.Node, local: project.Local{Root: s.Root, Group: saved.Name}, notef: s.notef}
	return &repository{operation: o, Backup: s.services[0].Tasks().Backup, service: s.services[0], hasNoCache: true}, nil
}

func (r *repository) lacksDestination() bool {
	return r.IsInDirectory() && !observe.Exists(observe.RealPath(path.Dir(r.Repository)))
}

// inStaging makes the operation exclusive, and gives it an empty directory. It removes what an interrupted one has left.
func (r *repository) inStaging(ctx context.Context, work func(dir string) error) (err error) {
	r.unlock, err = engine.LockFile(ctx, filepath.Join(r.Root, clusterDir, "lock"))
	if err != nil {
		return err
	}
	defer r.unlock()
	left, err := r.Docker.Client().ContainerList(ctx, client.ContainerListOptions{All: true, Filters: client.Filters{}.Add("label", operationLabel+"="+saved.Name)})
	if err != nil {
		return fmt.Errorf("cannot list the containers: %w", err)
	}
	for _, c := range left.Items {
		r.discard(ctx, c.ID)
	}
	dir := filepath.Join(r.Root, clusterDir, "staging")
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // the next operation tries again
	return work(dir)
}

func (s *session) listCluster(ctx context.Context) ([]transfer.Snapshot, error) {
	r, err := s.clusterRepository()
	if err != nil || r.lacksDestination() {
		return nil, err
	}
	if err := s.getImages(ctx); err != nil {
		return nil, err
	}
	all, err := r.snapshots(ctx)
	if errors.Is(err, errNoRepository) {
		return nil, nil
	}
	return all, err
}

// A clusterBackup is one attempt to save the cluster.
type clusterBackup struct {
	*repository
	request transfer.ClusterSave
	cluster saved.Cluster
	digests []string            // of its blobs, sorted
	all     []transfer.Snapshot // with the new one last, once that is proved
}

// saveCluster has its failure in the reply, because the listing and the snapshot may count all the same.
func (s *session) saveCluster(ctx context.Context, request *transfer.ClusterSave) (reply transfer.Reply, err error) {
	r, err := s.clusterRepository()
	if err != nil || request == nil {
		return reply, cmp.Or(err, errors.New("the request has no cluster"))
	}
	if r.lacksDestination() {
		return transfer.Reply{LacksDirectory: true}, nil
	}
	b := &clusterBackup{repository: r, request: *request}
	b.cluster, err = saved.Decode(bytes.NewReader(request.File))
	if err != nil {
		return reply, err
	}
	r.owner = saved.Owner(b.cluster.ID)
	r.hostname = fmt.Sprintf("%.40s-%.8x", b.cluster.SavedBy, sha256.Sum256([]byte(b.cluster.ID+" "+b.cluster.SavedBy+" "+saved.Name)))
	if err := s.getImages(ctx); err != nil {
		return reply, err
	}
	if err := r.inStaging(ctx, func(dir string) error { return b.run(ctx, dir) }); err != nil {
		reply.Failures = map[string]string{saved.Tag: redactOf(s.local, s.services, err.Error())}
	}
	reply.Snapshots = b.all
	return reply, nil
}

func (b *clusterBackup) run(ctx context.Context, dir string) error {
	if err := b.openOrCreate(ctx); err != nil {
		return err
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
	if !b.request.NeedsUpkeep {
		return nil
	}
	if err := b.expire(ctx); err != nil {
		return fmt.Errorf("the snapshot is saved, but the old ones stay: %w", err)
	}
	return nil
}

func (b *clusterBackup) openOrCreate(ctx context.Context) (err error) {
	b.all, err = b.snapshots(ctx)
	switch isMissing := errors.Is(err, errNoRepository); {
	case isMissing && b.request.MayCreate:
		return b.create(ctx)
	case isMissing:
		return fmt.Errorf("%w, although there were backups; if its disk is not mounted, bring it back; setting the destination again creates it anew", err)
	case err == nil && b.request.IsSuspect: // restic may have been killed, and its lock would hold up another node's prune
		return b.removeStaleLocks(ctx)
	}
	return err
}

// stageFiles links the blobs, to which nothing ever writes.
func (b *clusterBackup) stageFiles(dir string) error {
	if err := os.Mkdir(filepath.Join(dir, saved.BlobsPath), 0o700); err != nil {
		return err
	}
	for group, digests := range b.cluster.Blobs() {
		for _, digest := range digests {
			err := os.Link(b.blobFile(group, digest), filepath.Join(dir, saved.BlobsPath, digest))
			if err != nil && !errors.Is(err, os.ErrExist) { // groups may share it
				return fmt.Errorf("cannot save an image or the files of %s: %w", group, err)
			}
			b.digests = append(b.digests, digest)
		}
	}
	b.digests = slices.Compact(slices.Sorted(slices.Values(b.digests)))
	return os.WriteFile(filepath.Join(dir, saved.ClusterPath), b.request.File, 0o600)
}

func (b *clusterBackup) upload(ctx context.Context, dir string) (transfer.Snapshot, error) {
	s := transfer.Snapshot{Time: b.cluster.Time, Group: saved.Name, Tags: b.cluster.Tags(b.request.By), Paths: []string{saved.BlobsPath, saved.ClusterPath}}
	args := []string{"backup", "--host", s.Group, "--tag", strings.Join(s.Tags, ","), "--time", s.Time.UTC().Format("2006-01-02 15:04:05.000000000")}
	// A new link changes the ctime of a blob, whose name says what it has.
	if made := b.owner.Made(b.all); len(made) > 0 && !b.request.IsSuspect {
		args = append(args, "--parent", made[len(made)-1].ID, "--ignore-ctime")
	} else {
		args = append(args, "--force")
	}
	var mounts []mount.Mount
	for _, name := range s.Paths {
		mounts = append(mounts, bind(filepath.Join(dir, name), name, true))
	}
	summary, err := b.backUpWith(ctx, run{args: append(args, s.Paths...), mounts: mounts}, b.ownDisks())
	s.ID = summary.ID
	if errors.Is(err, errIncomplete) && summary.ID != "" {
		return s, errors.Join(err, b.discount(ctx, s))
	}
	if err == nil && summary.ID == "" {
		err = errors.New("restic has not named the new snapshot")
	}
	return s, err
}

// discount takes a snapshot out of its series, so that it is never chosen unasked and displaces no good one.
func (b *clusterBackup) discount(ctx context.Context, s transfer.Snapshot) error {
	return b.do(ctx, "tag", "--set", strings.Join(transfer.AsIncomplete(s.Tags), ","), s.ID)
}

func (b *clusterBackup) ownDisks() []string {
	if b.IsInDirectory() {
		return []string{observe.RealPath(b.Repository)}
	}
	return nil
}

// prove reads the file back as a recovery would. The upkeep also checks the repository, and reads every blob.
func (b *clusterBackup) prove(ctx context.Context, id string) error {
	if b.request.NeedsUpkeep {
		if err := b.do(ctx, "check", "--no-lock", "--no-cache"); err != nil {
			return fmt.Errorf("the repository fails its check; if it is damaged, run 'restic repair index' on it: %w", err)
		}
	}
	err := b.readFrom(ctx, id, saved.ClusterPath, b.checkFile)
	if err == nil && b.request.NeedsUpkeep && len(b.digests) > 0 {
		err = b.readFrom(ctx, id, saved.BlobsPath, func(archive io.Reader) error { return checkBlobs(archive, b.digests) })
	}
	if err != nil {
		return fmt.Errorf("the snapshot has failed its trial: %w", err)
	}
	return nil
}

func (b *clusterBackup) checkFile(content io.Reader) error {
	sum := sha256.New()
	if _, err := saved.Decode(io.TeeReader(content, sum)); err != nil {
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

// expire applies the setting's retention to each series of this cluster's snapshots.
func (b *clusterBackup) expire(ctx context.Context) error {
	made := b.owner.Made(b.all)
	isReplaced := !saved.ReplacedAt(b.all, b.cluster.ID).IsZero()
	if len(made) < 2 || len(b.Keep) == 0 || isReplaced { // its successor may still need a snapshot
		return nil
	}
	var expired []expiry
	for _, s := range grownSeries(made, made[len(made)-1], time.Time{}) {
		options := retention(b.owner, s, b.Keep, b.KeepWithin)
		more, err := decode[[]expiry](ctx, b.repository, run{args: append([]string{"forget", "--dry-run"}, options...)})
		if err != nil {
			return err
		}
		expired = append(expired, more...)
	}
	ids := expendable(expired, made)
	if len(ids) == 0 {
		return nil
	}
	return whileSpaceLasts(ctx, b.ownDisks(), func(ctx context.Context) error { return b.do(ctx, append([]string{"forget", "--prune"}, ids...)...) })
}
