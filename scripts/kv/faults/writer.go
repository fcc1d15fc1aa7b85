package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"github.com/corebox-os/corebox/scripts/kv/history"
)

// prefix is that of the keys that writers write and watchers watch.
const prefix = "register/"

// A writer is a client that does one operation after the other through one member.
type writer struct {
	id    int
	kv    etcdserverpb.KVClient
	start time.Time
	seen  map[string]string // last value of a key, to swap it
	ops   []history.Op

	succeeded, failed [3]int // requests, by their history.Kind
}

func newWriter(id int, conn *grpc.ClientConn, start time.Time) *writer {
	return &writer{id: id, kv: etcdserverpb.NewKVClient(conn), start: start, seen: map[string]string{}}
}

func (w *writer) run(ctx context.Context) {
	for n := 0; ctx.Err() == nil; n++ {
		// All clients move on to new keys together: short histories are quick to check.
		key := fmt.Sprintf("%s%d/%d", prefix, int(time.Since(w.start).Seconds()/2), rand.IntN(5))
		o := history.Op{Client: w.id, Kind: history.Kind(rand.IntN(3)), Key: key, Old: w.seen[key]}
		if o.Kind != history.Get {
			o.Value = fmt.Sprintf("%d.%d", w.id, n)
		}
		pause := time.Millisecond
		if w.do(ctx, o) {
			w.succeeded[o.Kind]++
		} else {
			w.failed[o.Kind]++
			pause = 100 * time.Millisecond
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// finish writes once more, to a key of its own, when all members serve: it has to be answered.
func (w *writer) finish(ctx context.Context) (history.Op, error) {
	o := history.Op{Client: w.id, Kind: history.Put, Key: prefix + "last", Value: "last", Call: time.Since(w.start)}
	// The connection may have yet to notice that its member is back.
	err := w.ask(ctx, &o, grpc.WaitForReady(true))
	o.Return = time.Since(w.start)
	return o, err
}

// do does and records the operation, and says whether an answer came.
func (w *writer) do(ctx context.Context, o history.Op) bool {
	// A client that is told to stop still waits for its answer.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
	defer cancel()
	o.Call = time.Since(w.start)
	var member peer.Peer // gRPC fills it in only if it has opened a stream for the request
	err := w.ask(ctx, &o, grpc.Peer(&member))
	o.Return = time.Since(w.start)
	if err != nil {
		wasSent := member.Addr != nil
		if o.Kind == history.Get || !wasSent {
			return false
		}
		o.Return = history.Never
	}
	w.ops = append(w.ops, o)
	if err == nil && (o.Kind != history.Swap || o.Done) {
		w.seen[o.Key] = o.Value
	}
	return err == nil
}

func (w *writer) ask(ctx context.Context, o *history.Op, options ...grpc.CallOption) error {
	key, value := []byte(o.Key), []byte(o.Value)
	switch o.Kind {
	case history.Get:
		r, err := w.kv.Range(ctx, &etcdserverpb.RangeRequest{Key: key}, options...)
		if err != nil {
			return err
		}
		o.Revision = r.Header.Revision
		for _, kv := range r.Kvs {
			o.Value = string(kv.Value)
		}
	case history.Put:
		r, err := w.kv.Put(ctx, &etcdserverpb.PutRequest{Key: key, Value: value}, options...)
		if err != nil {
			return err
		}
		o.Revision = r.Header.Revision
	case history.Swap:
		r, err := w.kv.Txn(ctx, swap(key, o.Old, value), options...)
		if err != nil {
			return err
		}
		o.Revision, o.Done = r.Header.Revision, r.Succeeded
	}
	return nil
}

func swap(key []byte, old string, value []byte) *etcdserverpb.TxnRequest {
	is := &etcdserverpb.Compare{Key: key, Target: etcdserverpb.Compare_VALUE, TargetUnion: &etcdserverpb.Compare_Value{Value: []byte(old)}}
	if old == "" { // no key
		is.Target, is.TargetUnion = etcdserverpb.Compare_VERSION, &etcdserverpb.Compare_Version{}
	}
	put := &etcdserverpb.RequestOp_RequestPut{RequestPut: &etcdserverpb.PutRequest{Key: key, Value: value}}
	return &etcdserverpb.TxnRequest{Compare: []*etcdserverpb.Compare{is}, Success: []*etcdserverpb.RequestOp{{Request: put}}}
}
