package agent

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/discovery"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

func runDiscovery(ctx context.Context, env *Env) error {
	node, _ := env.Node()
	return discovery.Run(ctx, discovery.Config{
		Root: env.Root, Node: env.Name, Address: env.Address, Store: env.Store, Log: env.Log, Report: env.Report,
		SecondAddress: env.second.current,
		Session: func(ctx context.Context) (clientv3.LeaseID, <-chan struct{}, error) {
			session, err := env.Session(ctx)
			return session.Lease, session.Done, err
		},
		Joined: node.Joined, ApplySettings: env.applySettings, Offer: env.serving.Set,
		HasData: records.HasData, Belongs: records.Belongs, Permits: permitRoutes(env),
		Drained: func(drain registry.Drain) {
			env.observe(func(o *registry.Observations) { o.Drain = drain })
		},
		DialReplicas: func() (*clientv3.Client, error) {
			access := env.Access
			access.Endpoints = env.state.current().Endpoints()
			return access.Dial()
		},
	})
}
