package agent

import (
	"context"
	"net/netip"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/relay"
)

// relayServer needs no quorum.
func relayServer(env *Env) relay.Server {
	status := func() relay.Status {
		return relay.Status{Endpoints: env.state.current().Endpoints(), Connected: env.Connected()}
	}
	return relay.Server{Status: status, IsMember: (&memberAddresses{store: env.Store}).contains}
}

// memberAddresses spares the store a listing for each node that one command connects to.
type memberAddresses struct {
	store clientv3.KV
	mu    sync.Mutex
	known map[netip.Addr]bool
	read  time.Time
}

func (m *memberAddresses) contains(ctx context.Context, address netip.Addr) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.known[address] && time.Since(m.read) < time.Second {
		return true, nil
	}
	entries, _, err := registry.List(ctx, m.store, keyspace.Stale())
	if err != nil {
		return false, err
	}
	m.known, m.read = map[netip.Addr]bool{}, time.Now()
	for _, e := range entries {
		m.known[e.Address] = true
	}
	return m.known[address], nil
}
