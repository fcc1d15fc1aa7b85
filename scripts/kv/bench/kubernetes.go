package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/corebox-os/corebox/scripts/kv/load"
)

// kubernetes is the write of kube-apiserver: a transaction that replaces an object if nobody has changed it.
var kubernetes = []measurement{
	{"guarded transaction, 100 clients", 5, empty, guardedWrites(">= 2", "<= 0.45")},
}

// distant is the same with members that are a round trip of 10 ms apart.
var distant = []measurement{
	{"guarded transaction, 100 clients", 5, withDelay(5 * time.Millisecond), guardedWrites("", "")},
}

func withDelay(oneWay time.Duration) func(store) error {
	return func(s store) error {
		for _, m := range s {
			m.SetDelay(oneWay)
		}
		return empty(s)
	}
}

// objects returns values of 2 KiB that compress about as well as Kubernetes' do, to a third.
func objects() []string {
	random := rand.New(rand.NewPCG(1, 2))
	values := make([]string, 4096)
	for i := range values {
		var text []byte
		for len(text) < 2048 {
			text = fmt.Appendf(text, `"field%d":"%016x","kind":"Pod",`, random.IntN(50), random.Uint64())
		}
		values[i] = string(text[:2048])
	}
	return values
}

// guardedWrites has clients share one clientv3, which spreads them over all members.
func guardedWrites(throughput, cpu string) func(store) ([]figure, error) {
	return func(s store) ([]figure, error) {
		const length, clients = 2 * time.Second, 100
		client, err := clientv3.New(clientv3.Config{Endpoints: s.endpoints(), Logger: zap.NewNop()})
		if err != nil {
			return nil, err
		}
		defer func() { _ = client.Close() }()
		values := objects()
		times, errs := make([][]time.Duration, clients), make([]error, clients)
		before, until := s.cpu(), time.Now().Add(length)
		var writers sync.WaitGroup
		for i := range clients {
			writers.Go(func() { times[i], errs[i] = updateObject(client, values, until) })
		}
		writers.Wait()
		all := load.Times(slices.Sorted(slices.Values(slices.Concat(times...))))
		return rates(all, length, s.cpu()-before, throughput, cpu), errors.Join(errs...)
	}
}

func updateObject(client *clientv3.Client, values []string, until time.Time) (times []time.Duration, err error) {
	ctx, cancel := context.WithDeadline(context.Background(), until.Add(time.Minute))
	defer cancel()
	key, revision := fmt.Sprintf("/registry/pods/default/%016x", rand.Uint64()), int64(0)
	for start := time.Now(); start.Before(until); start = time.Now() {
		unchanged := clientv3.Compare(clientv3.ModRevision(key), "=", revision)
		response, err := client.Txn(ctx).If(unchanged).Then(clientv3.OpPut(key, values[rand.IntN(len(values))])).Else(clientv3.OpGet(key)).Commit()
		if err != nil {
			return nil, err
		}
		if !response.Succeeded {
			return nil, fmt.Errorf("%s has changed since revision %d", key, revision)
		}
		revision, times = response.Header.Revision, append(times, time.Since(start))
	}
	return times, nil
}
