package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/scripts/kv/history"
)

// A holder takes the one lock again and again, and holds it under a lease.
type holder struct {
	id    int
	conn  *grpc.ClientConn
	start time.Time
	sure  time.Duration // the lease is alive until then
	holds []history.Hold
	early error // a lease that ended before its time
}

const leaseSeconds = 3

var lock = []byte("lock")

func (h *holder) run(ctx context.Context) {
	for ctx.Err() == nil {
		if h.hold(ctx) != nil {
			time.Sleep(50 * time.Millisecond)
		}
	}
}

// hold takes the lock, renews the lease a few times, and gives the lock back.
func (h *holder) hold(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 8*time.Second)
	defer cancel()
	sent := time.Since(h.start)
	leases := etcdserverpb.NewLeaseClient(h.conn)
	lease, err := leases.LeaseGrant(ctx, &etcdserverpb.LeaseGrantRequest{TTL: leaseSeconds})
	if err != nil {
		return err
	}
	h.sure = sent + time.Duration(lease.TTL)*time.Second
	alive, err := leases.LeaseKeepAlive(ctx)
	if err != nil {
		return err
	}
	kv := etcdserverpb.NewKVClient(h.conn)
	take := swap(lock, "", fmt.Append(nil, h.id))
	take.Success[0].GetRequestPut().Lease = lease.ID
	for taken := false; !taken; {
		if err := h.renew(alive, lease.ID); err != nil {
			return err
		}
		r, err := kv.Txn(ctx, take)
		if err != nil {
			return err
		}
		if taken = r.Succeeded; !taken {
			time.Sleep(50 * time.Millisecond)
		}
	}
	start := time.Since(h.start)
	for range 3 {
		time.Sleep(100 * time.Millisecond)
		if err = errors.Join(h.renew(alive, lease.ID), h.look(ctx, kv)); err != nil {
			break
		}
	}
	end := h.sure // it may not come to give the lock back
	if err == nil {
		end = min(end, time.Since(h.start))
		_, err = leases.LeaseRevoke(ctx, &etcdserverpb.LeaseRevokeRequest{ID: lease.ID})
	}
	h.holds = append(h.holds, history.Hold{Client: h.id, Start: start, End: end})
	return err
}

func (h *holder) renew(alive etcdserverpb.Lease_LeaseKeepAliveClient, lease int64) error {
	sent := time.Since(h.start)
	if err := alive.Send(&etcdserverpb.LeaseKeepAliveRequest{ID: lease}); err != nil {
		return err
	}
	r, err := alive.Recv()
	if err != nil {
		return err
	}
	if r.TTL <= 0 {
		if now := time.Since(h.start); now < h.sure {
			h.early = fmt.Errorf("lease %x expired at %v, not at %v", lease, now, h.sure)
		}
		return errors.New("the lease has expired")
	}
	h.sure = sent + time.Duration(r.TTL)*time.Second
	return nil
}

// look checks that the lock is there as long as its lease must be.
func (h *holder) look(ctx context.Context, kv etcdserverpb.KVClient) error {
	r, err := kv.Range(ctx, &etcdserverpb.RangeRequest{Key: lock})
	if err != nil {
		return err
	}
	if now := time.Since(h.start); r.Count == 0 && now < h.sure {
		h.early = fmt.Errorf("the lock was gone at %v; its lease lasts until %v", now, h.sure)
	}
	return nil
}
