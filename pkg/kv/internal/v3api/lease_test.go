package v3api

import (
	"errors"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func TestLease(t *testing.T) {
	_, client := start(t, Config{})
	ctx := t.Context()
	short, err := client.Grant(ctx, 1)
	if err != nil || short.TTL != 2 || short.ID <= 0 {
		t.Fatal(short, err)
	}
	long, err := client.Lease.Grant(ctx, 100)
	if err != nil {
		t.Fatal(err)
	}
	put(t, client, "short", "", clientv3.WithLease(short.ID))
	put(t, client, "long", "", clientv3.WithLease(long.ID))
	if _, err := client.Put(ctx, "none", "", clientv3.WithLease(99)); !errors.Is(err, rpctypes.ErrLeaseNotFound) {
		t.Error(err)
	}
	watch := client.Watch(ctx, "short")
	if left, err := client.TimeToLive(ctx, long.ID, clientv3.WithAttachedKeys()); err != nil || left.TTL < 90 || left.GrantedTTL != 100 || string(left.Keys[0]) != "long" {
		t.Error(left, err)
	}
	if left, err := client.TimeToLive(ctx, 99); err != nil || left.TTL != -1 {
		t.Error(left, err)
	}
	if alive, err := client.KeepAliveOnce(ctx, long.ID); err != nil || alive.TTL != 100 {
		t.Error(alive, err)
	}
	if _, err := client.KeepAliveOnce(ctx, 99); !errors.Is(err, rpctypes.ErrLeaseNotFound) {
		t.Error(err)
	}
	if all, err := client.Leases(ctx); err != nil || len(all.Leases) != 2 {
		t.Error(all, err)
	}
	if _, err := client.Revoke(ctx, long.ID); err != nil {
		t.Error(err)
	}
	if _, err := client.Revoke(ctx, long.ID); !errors.Is(err, rpctypes.ErrLeaseNotFound) {
		t.Error(err)
	}
	if resp, err := client.Get(ctx, "long"); err != nil || resp.Count != 0 {
		t.Error(resp, err)
	}
	select {
	case resp := <-watch:
		if resp.Events[0].Type != clientv3.EventTypeDelete {
			t.Error(resp)
		}
	case <-time.After(30 * time.Second):
		t.Error("the key of a lease that ended is still there")
	}
}
