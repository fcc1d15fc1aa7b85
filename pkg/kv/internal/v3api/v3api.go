// Package v3api is etcd's v3 API over gRPC: what every etcd client since 3.0 speaks. It
// checks requests, has package server carry them out, and answers as etcd does, down to the
// texts of the errors. Package daemon listens and hands it the connections.
package v3api

import (
	"cmp"
	"context"
	"time"

	"github.com/sirupsen/logrus"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/internal/backuppb"
	"github.com/corebox-os/corebox/pkg/kv/internal/gateway"
	"github.com/corebox-os/corebox/pkg/kv/internal/identity"
	"github.com/corebox-os/corebox/pkg/kv/internal/lockpb"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/internal/rpc"
	"github.com/corebox-os/corebox/pkg/kv/policy"
	"github.com/corebox-os/corebox/pkg/kv/server"
)

// Config says how the API behaves. The zero value is as etcd is without flags.
type Config struct {
	// Problems returns further errors for the status of the member. It may be nil.
	Problems func() []string

	MaxRequestBytes int           // of a change; 1.5 MiB when zero
	MaxTxnOps       int           // compares, and operations on each side; 128 when zero
	Election        time.Duration // what the members use; 1 s when zero
	ProgressNotify  time.Duration // between notifications of idle watches that want them; 10 min when zero
	// Replicas says that learners serve all that voters do. etcd's do next to nothing, so that
	// clients notice when one was never promoted.
	Replicas bool
	// Callers knows who makes a request: the users with simple tokens when it is nil.
	Callers *identity.Authority
	JSON    *gateway.Gateway // is to have the services as well; may be nil
	// RPC is for the connections. Its interceptors come before this package's own, and see what those refuse.
	RPC rpc.Config
	Log *logrus.Entry
}

// overhead is what may come around a request of the largest size.
const overhead = 512 << 10

type api struct {
	*server.Server
	config     Config
	timeout    time.Duration // of a request without an answer, as when there is no leader
	leaders    leaders
	heartbeats heartbeats
	responses  *semaphore.Weighted // see responseBudget
}

// New returns a gRPC server with all services of the API. It lives as long as the member.
func New(s *server.Server, config Config) *rpc.Server {
	config.MaxRequestBytes = cmp.Or(config.MaxRequestBytes, 3<<19)
	config.MaxTxnOps = cmp.Or(config.MaxTxnOps, 128)
	config.Election = cmp.Or(config.Election, time.Second)
	config.ProgressNotify = cmp.Or(config.ProgressNotify, 10*time.Minute)
	if config.Callers == nil {
		config.Callers, _ = identity.New(s, identity.Config{}) // which cannot be wrong
	}
	a := &api{Server: s, config: config, timeout: 5*time.Second + 2*config.Election, responses: semaphore.NewWeighted(responseBudget)}
	go a.watchLeader()

	connections := config.RPC
	connections.Unary, connections.Stream = a.chain(connections.Unary, connections.Stream)
	connections.Prompt = []string{etcdserverpb.KV_Range_FullMethodName}
	connections.MaxReceive = config.MaxRequestBytes + overhead
	g := rpc.New(connections)
	a.register(g)
	backuppb.Register(g, &maintenance{api: a})
	grpc_health_v1.RegisterHealthServer(g, health.NewServer())
	if config.JSON != nil {
		config.JSON.Intercept(a.unary, a.stream)
		a.register(config.JSON)
	}
	return g
}

func (a *api) register(g grpc.ServiceRegistrar) {
	q := queue{kv: &kv{api: a}, leases: &leases{api: a}}
	g.RegisterService(kvService(), q.kv)
	etcdserverpb.RegisterLeaseServer(g, q.leases)
	lockpb.RegisterLockServer(g, &locks{queue: q})
	lockpb.RegisterElectionServer(g, &elections{queue: q})
	etcdserverpb.RegisterWatchServer(g, &watches{api: a})
	etcdserverpb.RegisterClusterServer(g, &members{api: a})
	etcdserverpb.RegisterMaintenanceServer(g, &maintenance{api: a})
	etcdserverpb.RegisterAuthServer(g, &users{api: a})
}

// do has all members apply a change, on behalf of whoever ctx names.
func (a *api) do(ctx context.Context, r *etcdserverpb.InternalRaftRequest) (proto.Message, error) {
	if err := policy.Of(ctx).Propose(r, a.Leases().Keys); err != nil {
		return nil, err
	}
	header, err := a.caller(ctx)
	if err != nil {
		return nil, err
	}
	r.Header = header
	if proto.Size(r) > a.config.MaxRequestBytes {
		return nil, rpctypes.ErrGRPCRequestTooLarge
	}
	return a.Do(ctx, r)
}

// read returns the newest state or, when stale is enough, this member's.
func (a *api) read(ctx context.Context, stale bool) (*mvcc.View, error) {
	if stale {
		return a.View(), nil
	}
	return a.Read(ctx)
}
