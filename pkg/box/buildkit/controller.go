package buildkit

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"

	"github.com/containerd/containerd/v2/defaults"
	"github.com/containerd/errdefs"
	controlapi "github.com/moby/buildkit/api/services/control"
	"github.com/moby/buildkit/cache/remotecache"
	"github.com/moby/buildkit/cache/remotecache/inline"
	"github.com/moby/buildkit/cache/remotecache/local"
	"github.com/moby/buildkit/control"
	"github.com/moby/buildkit/frontend"
	dockerfile "github.com/moby/buildkit/frontend/dockerfile/builder"
	"github.com/moby/buildkit/frontend/gateway"
	"github.com/moby/buildkit/frontend/gateway/forwarder"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/solver"
	"github.com/moby/buildkit/solver/bboltcachestorage"
	"github.com/moby/buildkit/util/bklog"
	"github.com/moby/buildkit/util/db/boltutil"
	"github.com/moby/buildkit/util/entitlements"
	"github.com/moby/buildkit/util/grpcerrors"
	"github.com/moby/buildkit/version"
	"github.com/moby/buildkit/worker"
	"github.com/sirupsen/logrus"
	"go.etcd.io/bbolt"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/box/image"
)

// An instance is a BuildKit that has started.
type instance struct {
	controller  *control.Controller
	sessions    *session.Manager
	worker      worker.Worker
	server      *grpc.Server
	connections *connections
	store       *image.Store
	writes      *writes

	ctx    context.Context // ends with close
	cancel context.CancelFunc
	solves sync.RWMutex // held for reading by each build

	mu      sync.Mutex
	cancels map[string]context.CancelFunc // of Build, by the client's build ID
}

// closers are closed together, the last first.
type closers []io.Closer

func (all closers) Close() (err error) {
	for _, c := range slices.Backward(all) {
		err = errors.Join(err, c.Close())
	}
	return err
}

// globals guards the settings that BuildKit keeps for the whole process.
var globals sync.Once

// quieter returns a logger like the engine's that shows BuildKit's warnings only when debugging:
// it warns at every build of optional parts that are left out, such as tracing.
func quieter(engine *logrus.Logger) *logrus.Logger {
	log := logrus.New()
	log.Out, log.Formatter, log.Level = engine.Out, engine.Formatter, engine.GetLevel()
	if log.Level < logrus.DebugLevel {
		log.Level = min(log.Level, logrus.ErrorLevel)
	}
	return log
}

func (b *Builder) newInstance() (_ *instance, err error) {
	if err := os.MkdirAll(b.dir, 0o700); err != nil { // images bring setuid programs
		return nil, err
	}
	globals.Do(func() { bklog.L.Logger, version.Version = quieter(b.engine.Config().Log.Logger), linkedVersion() })
	writes, err := openWrites(b.dir, b.engine.Config().Log)
	if err != nil {
		return nil, err
	}
	var open closers
	defer func() {
		if err != nil {
			err = errors.Join(err, open.Close())
		}
	}()

	sessions, err := session.NewManager()
	if err != nil {
		return nil, err
	}
	images := &images{engine: b.engine, registry: b.registry, sessions: sessions}
	w, err := b.newWorker(images, &open)
	if err != nil {
		return nil, err
	}
	workers := &worker.Controller{}
	if err := workers.Add(w); err != nil {
		return nil, err
	}
	external, err := gateway.NewGatewayFrontend(workers.Infos(), nil)
	if err != nil {
		return nil, err
	}
	keys, err := bboltcachestorage.NewStore(filepath.Join(b.dir, "cache.db"))
	if err != nil {
		return nil, err
	}
	open = append(open, keys)
	history, err := boltutil.SafeOpen(filepath.Join(b.dir, "history.db"), 0o600, &bbolt.Options{})
	if err != nil {
		return nil, err
	}
	open = append(open, history)
	controller, err := control.NewController(control.Opt{
		SessionManager:   sessions,
		WorkerController: workers,
		Frontends: map[string]frontend.Frontend{
			dockerfileFrontend: forwarder.NewGatewayForwarder(workers.Infos(), dockerfile.Build),
			"gateway.v0":       external, // "# syntax="
		},
		CacheManager:              solver.NewCacheManager(context.Background(), "local", keys, worker.NewCacheResultStorage(workers)),
		ResolveCacheImporterFuncs: map[string]remotecache.ResolveCacheImporterFunc{"registry": images.importCache, "local": local.ResolveCacheImporterFunc(sessions)},
		ResolveCacheExporterFuncs: map[string]remotecache.ResolveCacheExporterFunc{"inline": inline.ResolveCacheExporterFunc(), "local": local.ResolveCacheExporterFunc(sessions)},
		Entitlements:              []string{string(entitlements.EntitlementNetworkHost)},
		CacheStore:                keys,
		HistoryDB:                 history,
		LeaseManager:              w.LeaseManager(),
		ContentStore:              w.ContentStore(),
		GarbageCollect:            w.GarbageCollect,
	})
	if err != nil {
		return nil, err
	}

	i := &instance{controller: controller, sessions: sessions, worker: w, connections: newConnections(), store: b.engine.Images, writes: writes, cancels: map[string]context.CancelFunc{}}
	i.ctx, i.cancel = context.WithCancel(context.Background())
	i.server = grpc.NewServer(
		grpc.ChainUnaryInterceptor(grpcerrors.UnaryServerInterceptor, i.intercept), grpc.StreamInterceptor(grpcerrors.StreamServerInterceptor),
		grpc.MaxRecvMsgSize(defaults.DefaultMaxRecvMsgSize), grpc.MaxSendMsgSize(defaults.DefaultMaxSendMsgSize),
	)
	controller.Register(i.server)
	go func() { _ = i.server.Serve(i.connections) }() // ends only with close
	return i, nil
}

// intercept sends the builds of gRPC clients through solve.
func (i *instance) intercept(ctx context.Context, request any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if build, ok := request.(*controlapi.SolveRequest); ok {
		return i.solve(ctx, build)
	}
	return next(ctx, request)
}

// solve runs one build. Meanwhile the store deletes no blob, so that removing a base image does
// not break the build.
func (i *instance) solve(ctx context.Context, request *controlapi.SolveRequest) (_ *controlapi.SolveResponse, err error) {
	i.solves.RLock()
	defer i.solves.RUnlock()
	if i.ctx.Err() != nil {
		return nil, errdefs.ErrUnavailable.WithMessage("the engine is shutting down")
	}
	if err := i.writes.begin(); err != nil {
		return nil, err
	}
	defer i.writes.end()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(i.ctx, cancel)()
	done := i.store.Write()
	defer func() {
		if sweepErr := done(); sweepErr != nil {
			bklog.G(ctx).WithError(sweepErr).Warn("cannot remove unused layers")
		}
	}()
	return i.controller.Solve(ctx, request)
}

func (i *instance) close() error {
	i.cancel()
	i.server.Stop()
	i.solves.Lock()
	defer i.solves.Unlock()
	i.writes.wait()
	return i.controller.Close()
}

// linkedVersion returns BuildKit's version in go.mod, by which clients choose features.
func linkedVersion() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, module := range info.Deps {
			if module.Path == version.Package {
				return module.Version
			}
		}
	}
	return version.Version
}
