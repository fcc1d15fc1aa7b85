package main

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	random "math/rand/v2"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

const (
	objectSize   = 2048
	perNamespace = 10_000
	pods         = "/registry/pods/"
)

func (d *drill) objects() int { return d.megabytes * 1_000_000 / objectSize }

func namespace(i int) string { return fmt.Sprintf("%sns-%03d/", pods, i) }

func objectKey(i int) string { return fmt.Sprintf("%spod-%07d", namespace(i/perNamespace), i) }

// object compresses to about a third.
func object() string {
	data := make([]byte, objectSize/3)
	_, _ = rand.Read(data) // it never fails
	return fmt.Sprintf("%-*s", objectSize, hex.EncodeToString(data))
}

func (d *drill) fill(ctx context.Context) error {
	const batch = 100
	var writers errgroup.Group
	writers.SetLimit(8)
	for first := 0; first < d.objects(); first += batch {
		writers.Go(func() error {
			var puts []clientv3.Op
			for i := first; i < min(first+batch, d.objects()); i++ {
				puts = append(puts, clientv3.OpPut(objectKey(i), object()))
			}
			return until(ctx, func(ctx context.Context) error {
				_, err := d.client.Txn(ctx).Then(puts...).Commit()
				return err
			})
		})
	}
	if err := writers.Wait(); err != nil {
		return err
	}
	return until(ctx, func(ctx context.Context) error {
		lease, err := d.client.Grant(ctx, 36_000)
		if err != nil {
			return err
		}
		d.lease = lease.ID
		_, err = d.client.Put(ctx, "leased", "", clientv3.WithLease(lease.ID))
		return err
	})
}

// startLoad does what kube-apiserver does: guarded updates, a watch with the previous values, lists
// in pages, and compactions. Requests fail during elections.
func (d *drill) startLoad(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var clients sync.WaitGroup
	every := func(interval time.Duration, do func(context.Context)) {
		clients.Go(func() {
			for ctx.Err() == nil {
				attempt, cancel := context.WithTimeout(ctx, 20*time.Second)
				do(attempt)
				cancel()
				clock.Sleep(ctx, interval)
			}
		})
	}
	for range 20 {
		every(20*time.Second/time.Duration(d.rate), d.update)
	}
	every(time.Second, func(ctx context.Context) {
		_, _ = d.client.Get(ctx, objectKey(random.IntN(d.objects())), clientv3.WithFromKey(), clientv3.WithLimit(500))
	})
	every(time.Second, func(ctx context.Context) {
		for response := range d.client.Watch(ctx, pods, clientv3.WithPrefix(), clientv3.WithPrevKV()) {
			d.events.Add(int64(len(response.Events)))
		}
	})
	var last int64
	every(30*time.Second, func(ctx context.Context) {
		claim, err := d.client.Txn(ctx).Then(clientv3.OpPut("compact_rev_key", fmt.Sprint(last))).Commit()
		if err != nil {
			return
		}
		if last > 0 {
			_, _ = d.client.Compact(ctx, last)
		}
		last = claim.Header.Revision
	})
	d.stopLoad = func() {
		cancel()
		clients.Wait()
	}
	return nil
}

func (d *drill) update(ctx context.Context) {
	key := objectKey(random.IntN(d.objects()))
	old, err := d.client.Get(ctx, key)
	if err != nil || len(old.Kvs) == 0 {
		return
	}
	unchanged := clientv3.Compare(clientv3.ModRevision(key), "=", old.Kvs[0].ModRevision)
	response, err := d.client.Txn(ctx).If(unchanged).Then(clientv3.OpPut(key, object())).Else(clientv3.OpGet(key)).Commit()
	if err == nil && response.Succeeded {
		d.writes.Add(1)
	}
}
