package agent

import (
	"context"
	"net/http"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/noded/internal/delivery"
)

// runSecrets keeps the secrets of this node in memory.
func runSecrets(ctx context.Context, env *Env) error {
	replicas := secret.Client{TLS: env.Access.TLS(), Replicas: func() []string { return secretSources(env.state.current()) }}
	follower := delivery.Follower{
		Root: env.Root, Node: env.Name, Store: env.Store, Log: env.Log,
		Fetch: replicas.Fetch, Restarter: delivery.System{Root: env.Root},
		Lease: func(ctx context.Context) (clientv3.LeaseID, error) {
			session, err := env.Session(ctx)
			return session.Lease, err
		},
		Report: func(versions map[string]bool, problem error) {
			env.Report("secrets", problem) // first, so that a failure never shows without its reason
			env.secrets.set(versions)
		},
	}
	follower.Run(ctx)
	return nil
}

// secretSources returns the join ports of the replicas: the node's own, then the others in random order.
func secretSources(s local.State) []string {
	var urls []string
	for name, address := range s.Replicas {
		if name != s.Node.Name {
			urls = append(urls, local.URL(address, layout.JoinPort))
		}
	}
	shuffle(urls)
	if s.Node.Replica {
		urls = slices.Insert(urls, 0, local.URL(s.Node.Address, layout.JoinPort))
	}
	return urls
}

// secretServer gives nodes their secrets. The store has the role operator.
func secretServer(env *Env, store clientv3.KV) http.Handler {
	return secret.Server{Store: store, Log: env.Log, Trust: env.trust}
}

func (e *Env) trust() registry.Trust { return e.state.current().Trust }
