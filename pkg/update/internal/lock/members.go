package lock

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	probeTimeout = 5 * time.Second
	maxLag       = 1000 // log entries that a healthy member may be behind
)

// Alone says whether the store consists of this node's member and no other.
func (s Store) Alone(ctx context.Context) (bool, error) {
	list, err := s.client.MemberList(ctx, clientv3.WithSerializable())
	if err != nil {
		return false, fmt.Errorf("cannot list kvd's members: %w", err)
	}
	return len(list.Members) == 1 && local(ctx, s.endpoints[0]), nil
}

// members returns the cluster with the health of its voters, and the ID of the member that
// runs on this node, or 0.
func (s Store) members(ctx context.Context) ([]Member, uint64, error) {
	list, err := s.client.MemberList(ctx)
	if err != nil {
		return nil, 0, fmt.Errorf("cannot list kvd's members: %w", err)
	}
	self, committed := s.self(ctx, list.Members)
	members := make([]Member, len(list.Members))
	var probes sync.WaitGroup
	for i, m := range list.Members {
		members[i] = Member{ID: m.ID, Name: m.Name, Voter: !m.IsLearner}
		if !m.IsLearner && m.ID != self && self != 0 {
			probes.Go(func() { members[i].Healthy = s.healthy(ctx, m, committed) })
		}
	}
	probes.Wait()
	return members, self, nil
}

// self finds this node's member behind a local endpoint, or else by its peer URL.
func (s Store) self(ctx context.Context, members []*etcdserverpb.Member) (id, committed uint64) {
	for _, endpoint := range s.endpoints {
		if local(ctx, endpoint) {
			if status, err := s.status(ctx, endpoint); err == nil {
				return status.Header.MemberId, status.RaftIndex
			}
		}
	}
	for _, m := range members {
		if slices.ContainsFunc(m.PeerURLs, func(peer string) bool { return local(ctx, peer) }) {
			return m.ID, 0
		}
	}
	return 0, 0
}

func (s Store) status(ctx context.Context, endpoint string) (*clientv3.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return s.client.Status(ctx, endpoint)
}

func (s Store) healthy(ctx context.Context, m *etcdserverpb.Member, committed uint64) bool {
	private := false
	for _, endpoint := range m.ClientURLs {
		status, err := s.status(ctx, endpoint)
		if err != nil {
			continue
		}
		if status.Header.MemberId == m.ID {
			return status.Leader != 0 && len(status.Errors) == 0 && status.RaftAppliedIndex+maxLag >= committed
		}
		private = true
	}
	// A member that serves clients only on its own loopback address shows just its peer port.
	return private && slices.ContainsFunc(m.PeerURLs, func(peer string) bool { return listens(ctx, peer) })
}

func listens(ctx context.Context, address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	conn, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(ctx, "tcp", u.Host)
	return err == nil && conn.Close() == nil
}

// local says whether a URL names this node.
func local(ctx context.Context, address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", u.Hostname()) // an unknown name is not ours
	own, _ := net.InterfaceAddrs()
	return slices.ContainsFunc(ips, func(ip net.IP) bool {
		return ip.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
			prefix, ok := a.(*net.IPNet)
			return ok && prefix.IP.Equal(ip)
		})
	})
}
