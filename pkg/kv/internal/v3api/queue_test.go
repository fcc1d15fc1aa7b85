package v3api

import (
	"context"
	"errors"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/corebox-os/corebox/pkg/kv/internal/lockpb"
)

// TestLock has our service and etcd's client, which locks by itself, wait for each other.
func TestLock(t *testing.T) {
	_, client := start(t, Config{})
	ctx := t.Context()
	session, err := concurrency.NewSession(client)
	if err != nil {
		t.Fatal(err)
	}
	mutex := concurrency.NewMutex(session, "/lock")
	if err := mutex.Lock(ctx); err != nil {
		t.Fatal(err)
	}
	service := lockpb.NewLockClient(client.ActiveConnection())
	impatient, cancel := context.WithCancel(ctx)
	watch := client.Watch(ctx, "/lock/", clientv3.WithPrefix())
	go func() {
		<-watch // it has its place
		cancel()
	}()
	if _, err := service.Lock(impatient, &lockpb.LockRequest{Name: []byte("/lock")}); err == nil {
		t.Error("two have the lock")
	}
	if resp := <-watch; resp.Events[0].Type != clientv3.EventTypeDelete {
		t.Error("who waits no more keeps the place")
	}
	locked := make(chan *lockpb.LockResponse, 1)
	go func() {
		resp, err := service.Lock(ctx, &lockpb.LockRequest{Name: []byte("/lock")})
		if err != nil {
			t.Error(err)
		}
		locked <- resp
	}()
	<-watch
	if len(locked) != 0 {
		t.Error("two have the lock")
	}
	if err := mutex.Unlock(ctx); err != nil {
		t.Fatal(err)
	}
	mine := <-locked
	if err := mutex.TryLock(ctx); !errors.Is(err, concurrency.ErrLocked) {
		t.Error(err)
	}
	if _, err := service.Unlock(ctx, &lockpb.UnlockRequest{Key: mine.GetKey()}); err != nil {
		t.Error(err)
	}
	if err := mutex.TryLock(ctx); err != nil {
		t.Error(err)
	}
}

// TestElection has a leader of our service observed by etcd's client, and the other way.
func TestElection(t *testing.T) {
	_, client := start(t, Config{})
	ctx := t.Context()
	session, err := concurrency.NewSession(client)
	if err != nil {
		t.Fatal(err)
	}
	election := concurrency.NewElection(session, "/e")
	service := lockpb.NewElectionClient(client.ActiveConnection())
	name := []byte("/e")
	if _, err := service.Leader(ctx, &lockpb.LeaderRequest{Name: name}); err == nil {
		t.Error("somebody leads")
	}
	observed, err := service.Observe(ctx, &lockpb.LeaderRequest{Name: name})
	if err != nil {
		t.Fatal(err)
	}
	next := func(want string) {
		t.Helper()
		if resp, err := observed.Recv(); err != nil || string(resp.Kv.Value) != want {
			t.Errorf("%v, %v, want %s", resp, err, want)
		}
	}
	won, err := service.Campaign(ctx, &lockpb.CampaignRequest{Name: name, Value: []byte("one")})
	if err != nil {
		t.Fatal(err)
	}
	next("one")
	if _, err := service.Proclaim(ctx, &lockpb.ProclaimRequest{Leader: won.Leader, Value: []byte("uno")}); err != nil {
		t.Error(err)
	}
	next("uno")
	second := make(chan error)
	watch := client.Watch(ctx, "/e/", clientv3.WithPrefix())
	go func() { second <- election.Campaign(ctx, "two") }()
	<-watch
	if leader, err := election.Leader(ctx); err != nil || string(leader.Kvs[0].Value) != "uno" {
		t.Error(leader, err)
	}
	if _, err := service.Resign(ctx, &lockpb.ResignRequest{Leader: won.Leader}); err != nil {
		t.Error(err)
	}
	if err := <-second; err != nil {
		t.Error(err)
	}
	next("two")
	if _, err := service.Proclaim(ctx, &lockpb.ProclaimRequest{Leader: won.Leader, Value: []byte("uno")}); err == nil {
		t.Error("who resigned can still speak")
	}
	if _, err := service.Resign(ctx, &lockpb.ResignRequest{}); err == nil {
		t.Error("nobody resigned")
	}
}
