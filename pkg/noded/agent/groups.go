package agent

import (
	"context"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/app/node/workload"
	"github.com/corebox-os/corebox/pkg/app/replica/blobserver"
	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/fleet/autoupdate"
	"github.com/corebox-os/corebox/pkg/fleet/coordinator"
	"github.com/corebox-os/corebox/pkg/fleet/gitsync"
	"github.com/corebox-os/corebox/pkg/fleet/upgrader"
)

// runGroups applies the configs of the node's groups.
func runGroups(ctx context.Context, env *Env) error {
	confined := followConfined(ctx, env)
	defer confined.stop()
	machine := sparingNewConnections(env, sparingReplica(env, markingRehearsal(env, confined.around(follower.Helper(env.Root)))))
	soaks := newSoaks(env)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	watcher.Go(func() { soaks.run(ctx) })
	migrations := newMigrationReports(workload.Node{Root: env.Root}.Migrating, env.observe)
	watcher.Go(func() { migrations.run(ctx) })
	follower.Follow(ctx, env.Store, env.Name, signallingEnds(env, soaks.around(placesOf(env).Around(migrations.around(machine)))), env.Log)
	return nil
}

// signallingEnds has the node look at its units after each turn. The next rollout would excuse a failure that is only reported still.
func signallingEnds(env *Env, machine follower.Machine) follower.Machine {
	return func(ctx context.Context, request follower.Request) (follower.Reply, error) {
		reply, err := machine(ctx, request)
		if request.Resume {
			tasks.Wake(env.turnEnds)
		}
		return reply, err
	}
}

// runRollouts stands by to coordinate the rollouts of all groups, on a replica.
func runRollouts(ctx context.Context, env *Env) error {
	const window = 4 << 20 // to find a size itself, gRPC would send a ping after each renewal of the lease
	access := env.Root.Access(local.OperatorFile)
	store, err := access.Dial(grpc.WithStaticStreamWindowSize(window), grpc.WithStaticConnWindowSize(window))
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // nothing uses it any more
	elections := runner.Runner{Store: store, Node: env.Name, TTL: leaseTTL, Log: env.Log}
	var images sync.WaitGroup
	defer images.Wait()
	images.Go(func() { newBlobServer(env, store).KeepImages(ctx) })
	updates := autoupdate.Controller(autoupdate.Replica{Access: access, Nodes: nodeapi.HTTP{Access: access}, Cache: env.Root.Path("/var/cache/corebox"), Log: env.Log})
	images.Go(func() { elections.Run(ctx, followRepository(env, access)) })
	images.Go(func() { saveCluster(ctx, env, store) })
	images.Go(func() { upgraderOf(env).Run(ctx, elections) })
	elections.Run(ctx, coordinator.Election(env.Log, updates))
	return nil
}

func upgraderOf(env *Env) upgrader.Replica {
	return upgrader.Replica{Name: env.Name, Root: env.Root, Trust: env.trust, Log: env.Log}
}

// followRepository returns the election of the replica that applies the commits of the cluster's repository.
func followRepository(env *Env, access local.Access) runner.Election {
	return gitsync.Election(gitsync.Replica{Access: access, Applets: env.applets, Dir: env.Root.Path("/var/cache/corebox/follow"), Log: env.Log})
}

// newBlobServer returns what gives nodes the services and images of Compose groups. The store has the role operator.
func newBlobServer(env *Env, store *clientv3.Client) *blobserver.Server {
	return &blobserver.Server{Root: env.Root, Store: store, Trust: env.trust, Log: env.Log}
}
