//go:build full

package clustertest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/enroll"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/uplink"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/service"
	"github.com/corebox-os/corebox/pkg/model/token"
)

const namePrefix = "simulated"

// A Simulated watcher is what the replicas see of a node. It joins with a key of its own, has its
// own TLS connection and lease, one service, and noded's watches, and it runs noded's code for the
// link, the mirrors and the groups. It keeps no zone, so that thousands fit into one process.
type Simulated struct {
	grant authority.Grant
	link  *uplink.Link

	ctx     context.Context
	running sync.WaitGroup
	leases  chan clientv3.LeaseID // of one: the newest

	mu    sync.Mutex
	state uplink.State
}

// Simulate joins the numberth simulated watcher from this node's network, until the test ends.
// Several goroutines may call it.
func (n *Node) Simulate(t token.Token, number int) (*Simulated, error) {
	ctx, cancel := context.WithCancel(context.Background())
	s := &Simulated{ctx: ctx, leases: make(chan clientv3.LeaseID, 1)}
	n.c.t.Cleanup(func() {
		cancel()
		s.running.Wait()
		if s.link != nil {
			_ = s.link.Close() // it reports its own cancellation
		}
	})
	access, err := s.join(n, t, number)
	if err != nil {
		return nil, err
	}
	s.link, err = uplink.New(uplink.Config{Access: access, Dial: n.Dial, Changed: s.changed, Heartbeat: s.grant.Settings.HeartbeatOrDefault, Others: s.replicas})
	return s, err
}

func (s *Simulated) join(n *Node, t token.Token, number int) (access local.Access, err error) {
	key, err := pki.NewKey()
	if err != nil {
		return access, err
	}
	peers := lists.Map(t.Peers, func(peer string) string { return fmt.Sprint(peer, ":", layout.JoinPort) })
	request := authority.Request{
		Name: fmt.Sprint(namePrefix, number), Address: netip.AddrFrom4([4]byte{10, 128, byte(number >> 8), byte(number)}),
		MachineID: strings.TrimSpace(randomID()), BootID: "simulated",
	}
	err = n.Do(func() (err error) {
		s.grant, err = enroll.Client{Key: key, Token: &t, Now: time.Now}.Ask(s.ctx, peers, request)
		return err
	})
	if err != nil {
		return access, err
	}
	text, err := pki.EncodeKey(key)
	if err != nil {
		return access, err
	}
	pair, cas := n.Root.Path(request.Name+".pem"), n.Root.Path(request.Name+".crt")
	if err := os.WriteFile(pair, []byte(text+s.grant.NodeCert), 0o600); err != nil {
		return access, err
	}
	access = local.Access{Endpoints: []string{"https://" + local.Loopback}, CA: cas, Cert: pair, Key: pair}
	return access, os.WriteFile(cas, []byte(s.grant.Trust.CAs), 0o600)
}

func (s *Simulated) replicas() (all []netip.AddrPort) {
	for _, address := range s.grant.Settings.Replicas {
		all = append(all, netip.AddrPortFrom(address, layout.ClientPort))
	}
	return all
}

func (s *Simulated) changed(state uplink.State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if state.Lease != 0 && state.Lease != s.state.Lease {
		select {
		case <-s.leases:
		default:
		}
		s.leases <- state.Lease
	}
	s.state = state
}

// Connected reports whether the watcher had its lease at the last heartbeat, and from which replica.
func (s *Simulated) Connected() (replica netip.Addr, connected bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.Replica.Addr(), s.state.Lease != 0
}

// Register starts the heartbeat, and returns when the watcher's status and service are in the store.
func (s *Simulated) Register(ctx context.Context) error {
	registered := make(chan struct{})
	done := sync.OnceFunc(func() { close(registered) })
	s.running.Go(func() { s.link.Run(s.ctx) })
	s.running.Go(func() {
		var lease clientv3.LeaseID
		var retry <-chan time.Time
		for {
			select {
			case <-s.ctx.Done():
				return
			case lease = <-s.leases:
			case <-retry:
			}
			retry = nil
			if s.publish(lease) == nil {
				done()
			} else {
				retry = time.After(time.Second)
			}
		}
	})
	select {
	case <-registered:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%s did not register: %w", s.grant.Node.Name, ctx.Err())
	}
}

func (s *Simulated) publish(lease clientv3.LeaseID) error {
	ctx, cancel := context.WithTimeout(s.ctx, 5*time.Second)
	defer cancel()
	node := s.grant.Node
	status, err := json.Marshal(registry.Status{BootID: "simulated", Version: version.Version, Trust: s.grant.Trust.Serial})
	if err != nil {
		return err
	}
	if _, err := s.link.Store.Put(ctx, layout.Live+node.Name, string(status), clientv3.WithLease(lease)); err != nil {
		return err
	}
	i := service.Instance{Service: node.Name, Node: node.Name, ID: "a", Addresses: []netip.Addr{node.Address}, Port: 80, Protocol: service.TCP}
	_, err = s.link.Store.Put(ctx, i.Key(), i.Encode(), clientv3.WithLease(lease))
	return err
}

// Follow starts noded's watches, and returns when the services and the nodes have been read.
// seen gets each service of a real node that appears or goes.
func (s *Simulated) Follow(ctx context.Context, seen func(service string, exists bool)) error {
	store, name := s.link.Store, s.grant.Node.Name
	loaded := make(chan struct{}, 2)
	for prefix, seen := range map[string]func(string, bool){layout.Services: seen, layout.Nodes: func(string, bool) {}} {
		follower := realNames(prefix, seen, sync.OnceFunc(func() { loaded <- struct{}{} }))
		s.running.Go(func() { mirror.Follow(s.ctx, store, keyspace.Prefix(prefix), follower) })
	}
	for _, keys := range ownKeys(name) {
		s.running.Go(func() { s.await(keys) })
	}
	quiet := logrus.New()
	quiet.Level = logrus.PanicLevel
	unconfigured := func(context.Context, follower.Request) (follower.Reply, error) { return follower.Reply{}, nil }
	s.running.Go(func() { follower.Follow(s.ctx, store, name, unconfigured, logrus.NewEntry(quiet)) })
	for range cap(loaded) {
		select {
		case <-loaded:
		case <-ctx.Done():
			return errors.New(name + " did not read the services and the nodes")
		}
	}
	return nil
}

// realNames follows the names directly below a prefix, other than those of simulated watchers.
func realNames(prefix string, seen func(name string, exists bool), loaded func()) mirror.Follower {
	known := map[string]bool{}
	take := func(kv *mvccpb.KeyValue) {
		name, _, _ := bytes.Cut(kv.Key[len(prefix):], []byte("/"))
		if !bytes.HasPrefix(name, []byte(namePrefix)) {
			known[string(name)] = kv.Version != 0
			seen(string(name), kv.Version != 0)
		}
	}
	return mirror.Follower{
		Load: func() (func(*mvccpb.KeyValue), func()) {
			for name := range known {
				known[name] = false
			}
			return take, func() {
				for name, exists := range known {
					seen(name, exists)
				}
				loaded()
			}
		},
		Change: func(events []*mvccpb.Event) {
			for _, event := range events {
				take(event.Kv)
			}
		},
		Failed: func(error) {},
	}
}

// ownKeys returns the keys of noded's small watches, one list for each stream.
func ownKeys(name string) [][]string {
	return [][]string{
		{layout.Nodes + name, layout.Settings, layout.Trust},
		{layout.Nodes + name, layout.SecretIndex},
		{layout.Drains + name},
	}
}

// await reads keys again after each change and each broken stream.
func (s *Simulated) await(keys []string) {
	reads := lists.Map(keys, func(key string) clientv3.Op { return clientv3.OpGet(key, clientv3.WithSerializable()) })
	for s.ctx.Err() == nil {
		reply, err := s.link.Store.Txn(s.ctx).Then(reads...).Commit()
		if err == nil {
			_ = mirror.Await(s.ctx, s.link.Store, reply.Header.Revision, keys...) // either way it reads again
		}
		clock.Sleep(s.ctx, 200*time.Millisecond)
	}
}
