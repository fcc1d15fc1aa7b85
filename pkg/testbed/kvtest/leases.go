package kvtest

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

type lease struct {
	ends  time.Time
	timer *time.Timer
}

// Expire ends a lease now, and deletes its keys.
func (s *Store) Expire(id clientv3.LeaseID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.revoke("", id)
}

func (s *Store) grant(ttl int64) clientv3.LeaseID {
	s.lastLease++
	id, l := s.lastLease, &lease{}
	s.leases[id], s.TTLs[id] = l, ttl
	l.timer = time.AfterFunc(time.Duration(ttl)*time.Second, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.noQuorum && !time.Now().Before(l.ends) {
			s.revoke("", id)
		}
	})
	s.renew(id)
	return id
}

func (s *Store) renew(id clientv3.LeaseID) {
	l, ttl := s.leases[id], time.Duration(s.TTLs[id])*time.Second
	l.ends = time.Now().Add(ttl)
	l.timer.Reset(ttl)
}

func (s *Store) revoke(client string, id clientv3.LeaseID) {
	if l := s.leases[id]; l != nil {
		l.timer.Stop()
	}
	delete(s.leases, id)
	delete(s.TTLs, id)
	for _, kv := range lists.Filter(s.sorted, func(kv *mvccpb.KeyValue) bool { return kv.Lease == int64(id) }) {
		s.deleteRange(&pb.DeleteRangeRequest{Key: kv.Key})
	}
	s.commit(client)
}

// keeper replaces the keepalives of clientv3, whose loops wake three times a second. That would be most of a simulation's work.
type keeper struct {
	clientv3.Lease
	conn *Conn
}

func (k keeper) KeepAliveOnce(ctx context.Context, id clientv3.LeaseID) (*clientv3.LeaseKeepAliveResponse, error) {
	s := k.conn.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := k.conn.await(ctx, true); err != nil {
		return nil, clientv3.ContextError(ctx, err)
	}
	k.conn.traffic.KeepAlives++
	if s.leases[id] == nil {
		return nil, rpctypes.ErrLeaseNotFound
	}
	s.renew(id)
	return &clientv3.LeaseKeepAliveResponse{ResponseHeader: s.header(), ID: id, TTL: s.TTLs[id]}, nil
}

// KeepAlive renews a lease after each third of its TTL. Like clientv3, it gives up after a whole TTL without a response.
func (k keeper) KeepAlive(ctx context.Context, id clientv3.LeaseID) (<-chan *clientv3.LeaseKeepAliveResponse, error) {
	responses := make(chan *clientv3.LeaseKeepAliveResponse, 1)
	go func() {
		defer close(responses)
		for patience := 5 * time.Second; ; {
			limited, cancel := context.WithTimeout(ctx, patience)
			response, err := k.KeepAliveOnce(limited, id)
			cancel()
			if err != nil {
				return
			}
			select {
			case responses <- response:
			default:
			}
			pause := time.Duration(response.TTL) * time.Second / 3
			patience = 2 * pause
			if _, err := receive(ctx, k.conn, time.After(pause)); err != nil {
				return
			}
		}
	}()
	return responses, nil
}
