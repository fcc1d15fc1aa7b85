package agent

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/clustersaver"
	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// saveCluster saves the cluster itself, on a replica. The store has the role operator.
func saveCluster(ctx context.Context, env *Env, store *clientv3.Client) {
	s := clustersaver.Saver{Root: env.Root, Store: store, Node: env.Name, Release: osVersion(env.Root), Report: env.reporter(), Log: env.Log}
	defer s.Report()
	s.SSH = func() savedcluster.SSHServer { return sshServerOf(env.Root) }
	s.Call = helperOf(env, store)
	s.Run(ctx)
}

// helperOf returns a function that makes a request of the node's own helper process, as an operator.
func helperOf(env *Env, store *clientv3.Client) func(context.Context, transfer.Request) (transfer.Reply, error) {
	return func(ctx context.Context, request transfer.Request) (transfer.Reply, error) {
		self, _, err := registry.Get(ctx, store, env.Name)
		if err != nil {
			return transfer.Reply{}, err
		}
		nodes := nodeapi.HTTP{Access: env.Root.Access(local.OperatorFile)}
		conn, err := nodeapi.Transfer.Open(ctx, nodes, self, time.Minute, nodeapi.Group{Name: project.ProxyGroup})
		if err != nil {
			return transfer.Reply{}, err
		}
		client := transfer.NewClient(ctx, func(_, text string) { env.Log.Debug(text) })
		defer client.Close()
		return client.Open(env.Name, conn).Call(request)
	}
}
