package buildkit

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/containerd/containerd/v2/core/diff/apply"
	"github.com/containerd/containerd/v2/core/metadata"
	"github.com/containerd/containerd/v2/core/remotes/docker"
	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/containerd/containerd/v2/plugins/content/local"
	"github.com/containerd/containerd/v2/plugins/diff/walking"
	"github.com/containerd/containerd/v2/plugins/snapshots/overlay"
	"github.com/containerd/platforms"
	cachemetadata "github.com/moby/buildkit/cache/metadata"
	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/client/llb/sourceresolver"
	"github.com/moby/buildkit/cmd/buildkitd/config"
	"github.com/moby/buildkit/exporter"
	"github.com/moby/buildkit/session"
	snapshot "github.com/moby/buildkit/snapshot/containerd"
	"github.com/moby/buildkit/solver"
	"github.com/moby/buildkit/solver/pb"
	"github.com/moby/buildkit/source/containerimage"
	httpsource "github.com/moby/buildkit/source/http"
	localsource "github.com/moby/buildkit/source/local"
	"github.com/moby/buildkit/util/db/boltutil"
	"github.com/moby/buildkit/util/disk"
	"github.com/moby/buildkit/util/leaseutil"
	"github.com/moby/buildkit/version"
	"github.com/moby/buildkit/worker/base"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/box/buildkit/options"
)

const (
	snapshotter = "overlayfs"
	namespace   = "buildkit" // of containerd's metadata store
)

// An engineWorker is BuildKit's own worker, except that images come from and go to the engine.
type engineWorker struct {
	*base.Worker
	images *images
}

func (b *Builder) newWorker(images *images, open *closers) (*engineWorker, error) {
	opt, err := b.openStorage(open)
	if err != nil {
		return nil, err
	}
	if err := b.addExecutor(&opt); err != nil {
		return nil, err
	}
	stat, err := disk.GetDiskStat(b.dir)
	if err != nil {
		return nil, err
	}
	opt.GCPolicy = gcPolicy(stat)
	if opt.ID, err = base.ID(b.dir); err != nil {
		return nil, err
	}
	// With a snapshotter label, buildx would take the store for containerd's, and export
	// multi-platform images and attestations to it.
	opt.Labels = map[string]string{options.HostGatewayLabel: b.engine.HostGateway()}
	opt.Platforms = []ocispec.Platform{platforms.Normalize(platforms.DefaultSpec())}
	opt.BuildkitVersion = client.BuildkitVersion{Package: version.Package, Version: version.Version}
	opt.RegistryHosts = func(string) ([]docker.RegistryHost, error) { // it would bypass the signature policy
		return nil, errors.New("only whole images can be pulled from a registry")
	}
	w, err := base.NewWorker(context.Background(), opt)
	if err != nil {
		return nil, err
	}
	if w.HTTPSource, err = httpsource.NewSource(httpsource.Opt{CacheAccessor: w.CacheMgr, Transport: &b.uploads}); err != nil {
		return nil, err
	}
	files, err := localsource.NewSource(localsource.Opt{CacheAccessor: w.CacheMgr})
	if err != nil {
		return nil, err
	}
	w.SourceManager.Register(localSource{files, b.dir})
	ours := &engineWorker{Worker: w, images: images}
	w.SourceManager.Register(w.HTTPSource)
	w.SourceManager.Register(imageSource{w.ImageSource, ours})
	return ours, nil
}

// openStorage opens the build cache: containerd's snapshotter and content store, as libraries.
func (b *Builder) openStorage(open *closers) (opt base.WorkerOpt, err error) {
	layers, err := overlay.NewSnapshotter(filepath.Join(b.dir, "snapshots"), overlay.AsynchronousRemove)
	if err != nil {
		return opt, err
	}
	*open = append(*open, layers)
	blobs, err := local.NewStore(filepath.Join(b.dir, "content"))
	if err != nil {
		return opt, err
	}
	file, err := boltutil.Open(filepath.Join(b.dir, "containerd.db"), 0o600, &bbolt.Options{})
	if err != nil {
		return opt, err
	}
	*open = append(*open, file)
	db := metadata.NewDB(file, blobs, map[string]snapshots.Snapshotter{snapshotter: layers})
	if err := db.Init(context.Background()); err != nil {
		return opt, err
	}
	records, err := cachemetadata.NewStore(filepath.Join(b.dir, "metadata.db"))
	if err != nil {
		return opt, err
	}
	*open = append(*open, records)
	content := snapshot.NewContentStore(db.ContentStore(), namespace)
	return base.WorkerOpt{
		Root: b.dir, MountPoolRoot: b.sharedMounts(),
		MetadataStore: records, ContentMetadata: closers{layers, file}, ContentStore: content,
		Snapshotter:  snapshot.NewSnapshotter(snapshotter, db.Snapshotter(snapshotter), namespace, nil),
		LeaseManager: leaseutil.WithNamespace(metadata.NewLeaseManager(db), namespace),
		Applier:      apply.NewFileSystemApplier(content), Differ: walking.NewWalkingDiff(content),
		GarbageCollect: db.GarbageCollect,
	}, nil
}

// gcPolicy returns buildkitd's default policy with limits that suit a host whose disk is mainly
// for something else. They are in bytes, because BuildKit rounds a percentage up to a gigabyte.
func gcPolicy(stat disk.DiskStat) (policy []client.PruneInfo) {
	limits := config.GCConfig{
		GCMaxUsedSpace: config.DiskSpace{Bytes: stat.Total / 5}, GCMinFreeSpace: config.DiskSpace{Bytes: stat.Total / 10},
		GCReservedSpace: config.DiskSpace{Bytes: min(stat.Total/50, 2e9)}, // or a disk that others fill would leave no cache
	}
	for _, rule := range config.DefaultGCPolicy(limits, stat) {
		policy = append(policy, client.PruneInfo{
			Filter: rule.Filters, All: rule.All, KeepDuration: rule.KeepDuration.Duration,
			ReservedSpace: rule.ReservedSpace.Bytes, MaxUsedSpace: rule.MaxUsedSpace.Bytes, MinFreeSpace: rule.MinFreeSpace.Bytes,
		})
	}
	return policy
}

// ResolveSourceMetadata answers for images, and leaves other sources to BuildKit.
func (w *engineWorker) ResolveSourceMetadata(ctx context.Context, op *pb.SourceOp, opt sourceresolver.Opt, sm *session.Manager, job solver.JobContext) (*sourceresolver.MetaResponse, error) {
	parsed, err := w.ParseSource(op, nil)
	if err != nil {
		return nil, err
	}
	id, ok := parsed.(*containerimage.ImageIdentifier)
	if !ok {
		return w.Worker.ResolveSourceMetadata(ctx, op, opt, sm, job)
	}
	resolved, err := w.images.describe(ctx, id, opt.ImageOpt, groupOf(job))
	if err != nil {
		return nil, err
	}
	return &sourceresolver.MetaResponse{Op: op, Image: resolved}, nil
}

// Exporter returns BuildKit's exporters, with those for images redirected to the engine's store.
func (w *engineWorker) Exporter(name string, sm *session.Manager) (exporter.Exporter, error) {
	if name != mobyExporter && name != client.ExporterImage {
		return w.Worker.Exporter(name, sm)
	}
	writer, err := w.Worker.Exporter(client.ExporterImage, sm)
	return storeExporter{writer, w}, err
}

func groupOf(job solver.JobContext) session.Group {
	if job == nil {
		return nil
	}
	return job.Session()
}
