package agent

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/enroll"
	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
)

// runEnroll admits nodes and renews their certificates, on a replica.
func runEnroll(ctx context.Context, env *Env) error {
	if node, _ := env.Node(); !node.Replica {
		<-ctx.Done()
		return nil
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
	return enroll.Server{Authority: authority.New(store), Log: env.Log, Secrets: secretServer(env, store), Certificate: func() (*tls.Certificate, error) {
		pair, err := env.Root.Access(local.ReplicaFile).Certificate()
		if err != nil {
			return nil, err
		}
		state, _ := env.state.get()
		for _, ca := range pki.Certificates(state.Trust.CAs) { // a token has only a fingerprint
			pair.Certificate = append(pair.Certificate, ca.Raw)
		}
		return pair, nil
	}}.Serve(ctx, listener)
}
