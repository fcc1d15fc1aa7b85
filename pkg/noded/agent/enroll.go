package agent

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/enroll"
	"github.com/corebox-os/corebox/pkg/cluster/escrow"
	"github.com/corebox-os/corebox/pkg/cluster/join"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/reach"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// runEnroll admits nodes and renews their certificates, on a replica.
func runEnroll(ctx context.Context, env *Env) error {
	if node, _ := env.Node(); !node.Replica {
		return awaitCalls(ctx, env)
	}
	store, err := env.Root.Access(local.OperatorFile).Dial()
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // every write was acknowledged before
	listener, err := net.Listen("tcp", fmt.Sprintf(":%d", layout.JoinPort))
	if err != nil {
		return err
	}
	return joinServer(env, store).Serve(ctx, listener)
}

// joinServer has all routes of the join port. The store has the role operator.
func joinServer(env *Env, store *clientv3.Client) enroll.Server {
	decider := authority.New(store)
	decider.Own = join.Host{Root: env.Root, Log: env.Log}.Testimony
	keys := escrow.Server{Store: store, Log: env.Log, Trust: env.trust}
	groups := newBlobServer(env, store)
	groups.Call = helperOf(env, store)
	return enroll.Server{Authority: decider, Log: env.Log, Escrow: keys, Groups: groups, Secrets: secretServer(env, store), Reach: reach.Server{Trust: env.trust}, Certificate: func() (*tls.Certificate, error) {
		pair, err := env.Root.Access(local.ReplicaFile).Certificate()
		if err != nil {
			return nil, err
		}
		for _, ca := range pki.Certificates(env.trust().CAs) { // a token has only a fingerprint
			pair.Certificate = append(pair.Certificate, ca.Raw)
		}
		return pair, nil
	}}
}
