// Package cluster runs members of the store, ours or the real etcd, as processes on machines
// that are none: each has a network and a disk of its own, which a test can take away. For the
// commands in scripts/kv that prove and measure the store.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/corebox-os/corebox/pkg/testbed"
)

// Config says what a cluster is made of.
type Config struct {
	Program string // runs a member when it is called etcd
	Size    int
	Number  int    // tells clusters apart that run at once
	Dir     string // for the members' logs and, with Disk, their data
	Disk    bool   // the data is not in memory, and Fill would fill the real disk
	Relay   bool   // peers connect through a relay; see Member.SetDelay
	Options []string
	Limits  []*testbed.Cgroup // of each member; none if empty
}

// Start makes a new cluster. Call Enter BEFORE.
func Start(c Config) ([]*Member, error) {
	program, err := filepath.Abs(c.Program)
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(c.Dir)
	if err != nil {
		return nil, err
	}
	called := fmt.Sprintf("/run/%d/etcd", c.Number) // corebox looks at its name
	if err := errors.Join(os.MkdirAll(filepath.Dir(called), 0o755), os.Symlink(program, called), os.MkdirAll(dir, 0o755)); err != nil {
		return nil, err
	}
	var members []*Member
	var initial []string
	for i := range c.Size {
		m := &Member{Name: fmt.Sprint("m", i+1), cluster: c.Number, number: i + 1, disk: !c.Disk}
		if len(c.Limits) > 0 {
			m.limit = c.Limits[i]
		}
		m.dir = filepath.Join(dir, m.Name)
		members = append(members, m)
		initial = append(initial, m.Name+"="+m.PeerURL())
	}
	self, err := testbed.Self()
	if err != nil {
		return nil, err
	}
	clientSwitch, errClients := self.AddSwitch(fmt.Sprint("client", c.Number), HostAddress(c.Number))
	peerSwitch, errPeers := self.AddSwitch(fmt.Sprint("peer", c.Number), "")
	if err := errors.Join(errClients, errPeers); err != nil {
		return nil, err
	}
	for _, m := range members {
		client, listenPeer := "http://"+m.Endpoint(), m.PeerURL()
		if c.Relay {
			listenPeer = "http://" + relayedAddress
		}
		m.args = append([]string{called, "--name=" + m.Name, "--data-dir=" + m.dir + "/data",
			"--listen-client-urls=" + client, "--advertise-client-urls=" + client, "--listen-peer-urls=" + listenPeer,
			"--initial-advertise-peer-urls=" + m.PeerURL(), "--initial-cluster=" + strings.Join(initial, ",")}, c.Options...)
		if m.log, err = os.Create(m.dir + ".log"); err != nil {
			return nil, err
		}
		if err := m.plug(clientSwitch, peerSwitch); err != nil {
			return nil, err
		}
		if c.Relay {
			delay := func() time.Duration { return time.Duration(m.delay.Load()) }
			if err := m.host.Relay(strings.TrimPrefix(m.PeerURL(), "http://"), relayedAddress, delay); err != nil {
				return nil, fmt.Errorf("cannot start the relay of %s: %w", m.Name, err)
			}
		}
		if err := m.Start(0); err != nil {
			return nil, err
		}
	}
	return members, nil
}

// The networks of a cluster.
const (
	clients = 1
	peers   = 2
)

// relayedAddress is where a member listens for its peers behind a relay.
const relayedAddress = "127.0.0.1:2381"

func address(cluster, net, host int) string { return fmt.Sprintf("10.%d.%d.%d", cluster, net, host) }

// Dial connects to the member. The connection comes back by itself after a fault.
func (m *Member) Dial() (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+m.Endpoint(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.5, MaxDelay: 500 * time.Millisecond},
			MinConnectTimeout: 5 * time.Second, // or the delay is the timeout too, which a busy host misses
		}))
}

// Ready waits until the member answers a linearizable read.
func (m *Member) Ready(ctx context.Context) error {
	conn, err := m.Dial()
	if err != nil {
		return err
	}
	defer conn.Close()
	kv := etcdserverpb.NewKVClient(conn)
	for {
		_, err := kv.Range(ctx, &etcdserverpb.RangeRequest{Key: []byte("ready")}, grpc.WaitForReady(true))
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready: %w", m.Name, err)
		case <-time.After(10 * time.Millisecond):
		}
	}
}
