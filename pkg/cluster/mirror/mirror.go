// Package mirror follows ranges of the store without needing a quorum: it reads serializably
// and watches from the revision that it read. Long-lived watches of a cluster go through it,
// because clientv3's would miss changes after the store is restored to a lower revision.
package mirror

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
)

const (
	page        = 500
	readTimeout = 10 * time.Second
)

// Read calls each for the keys of a range, in order, as they were at a revision; 0 is the
// latest. It returns that revision.
func Read(ctx context.Context, client *clientv3.Client, r keyspace.Range, revision int64, each func(*mvccpb.KeyValue) error) (int64, error) {
	mark, err := read(ctx, client, r, revision, each)
	return mark.revision, err
}

func read(ctx context.Context, client *clientv3.Client, r keyspace.Range, revision int64, each func(*mvccpb.KeyValue) error) (bookmark, error) {
	var mark bookmark
	for from := r.Key; ; {
		limited, cancel := context.WithTimeout(ctx, readTimeout)
		got, err := client.Get(limited, from, clientv3.WithRange(r.End), clientv3.WithSerializable(), clientv3.WithRev(revision), clientv3.WithLimit(page))
		cancel()
		if err != nil {
			return bookmark{}, fmt.Errorf("cannot read %s: %w", r.Key, err)
		}
		if revision == 0 {
			revision = got.Header.Revision
		}
		for _, kv := range got.Kvs {
			mark.load(kv)
			if err := each(kv); err != nil {
				return bookmark{}, err
			}
		}
		if !got.More || len(got.Kvs) == 0 {
			mark.cluster, mark.revision = got.Header.ClusterId, revision
			return mark, nil
		}
		from = string(got.Kvs[len(got.Kvs)-1].Key) + "\x00"
	}
}

// ErrBehind says that the store has not reached the revision that the caller has read: it was
// restored since, or another member responded.
var ErrBehind = errors.New("the store is behind the revision that was read")

// Await returns when one of the keys has been written after a revision, or with the error that
// ended the watch. Either way the caller has to read again.
func Await(ctx context.Context, client *clientv3.Client, revision int64, keys ...string) error {
	ranges := lists.Map(keys, func(key string) keyspace.Range { return keyspace.Range{Key: key} })
	return Watch(ctx, client, ranges, revision, func([]*mvccpb.Event) bool { return false })
}

// AwaitBelow is Await for the keys with some prefixes.
func AwaitBelow(ctx context.Context, client *clientv3.Client, revision int64, prefixes ...string) error {
	ranges := lists.Map(prefixes, keyspace.Prefix)
	return Watch(ctx, client, ranges, revision, func([]*mvccpb.Event) bool { return false })
}

// Watch calls each with the changes to ranges after a revision, until each returns false or
// the stream breaks. Unlike clientv3's watcher it does not resume: the store behind a new
// connection may have been replaced or restored, so the caller has to read again.
func Watch(ctx context.Context, client *clientv3.Client, ranges []keyspace.Range, revision int64, each func([]*mvccpb.Event) bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if len(client.Endpoints()) > 1 {
		ctx = clientv3.WithRequireLeader(ctx) // leave a partitioned member for another
	}
	stream, err := pb.NewWatchClient(client.ActiveConnection()).Watch(ctx, grpc.MaxCallRecvMsgSize(math.MaxInt32))
	if err != nil {
		return err
	}
	for _, r := range ranges {
		create := &pb.WatchCreateRequest{Key: []byte(r.Key), RangeEnd: []byte(r.End), StartRevision: revision + 1}
		if stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}) != nil {
			break // Recv returns the reason
		}
	}
	for {
		response, err := stream.Recv()
		switch {
		case err != nil:
			return err
		case response.Canceled && response.CompactRevision != 0:
			return errors.New("the watch fell behind a compaction")
		case response.Canceled:
			return fmt.Errorf("the store canceled the watch: %s", response.CancelReason)
		case response.Created && response.Header.GetRevision() < revision:
			return ErrBehind
		case len(response.Events) > 0 && !each(response.Events):
			return nil
		}
	}
}

// Keep calls visit now, and after each change of a copy that is loaded. It returns the first error.
func Keep(ctx context.Context, client *clientv3.Client, c *keyspace.Copy, visit func() error) error {
	failure := visit()
	if failure != nil {
		return failure
	}
	err := Watch(ctx, client, c.Ranges, c.Loaded, func(events []*mvccpb.Event) bool {
		c.Apply(events)
		failure = visit()
		return failure == nil
	})
	if err != nil {
		return fmt.Errorf("cannot watch the store: %w", err)
	}
	return failure
}

// A Follower keeps a copy of a range up to date.
type Follower struct {
	// Load returns a function that takes each key of a fresh read, and one that is called
	// if that read is complete, to replace the old copy.
	Load   func() (each func(*mvccpb.KeyValue), commit func())
	Change func([]*mvccpb.Event)
	// Failed gets the first error of each outage.
	Failed func(error)
}

// Follow runs f until ctx ends.
func Follow(ctx context.Context, client *clientv3.Client, r keyspace.Range, f Follower) {
	const shortest, longest = 100 * time.Millisecond, 5 * time.Second
	var mark bookmark
	for pause := shortest; ; pause = min(2*pause, longest) {
		err := f.position(ctx, client, r, &mark)
		if err == nil {
			began := time.Now()
			err = Watch(ctx, client, []keyspace.Range{r}, mark.revision, func(events []*mvccpb.Event) bool {
				mark.advance(events)
				f.Change(events)
				return true
			})
			if time.Since(began) > longest {
				pause = shortest
			}
		}
		if ctx.Err() != nil {
			return
		}
		if pause == shortest {
			f.Failed(err)
		}
		if !clock.Sleep(ctx, pause/2+rand.N(pause/2)) {
			return
		}
	}
}

// FollowMap is Follow for a copy that is a map. put gets each key that is read or changed, and a deleted one with version 0.
// changed gets the copy after each complete read and each change, and must not keep it.
func FollowMap[M ~map[string]V, V any](ctx context.Context, client *clientv3.Client, r keyspace.Range, put func(M, *mvccpb.KeyValue), changed func(M), failed func(error)) {
	var all M
	Follow(ctx, client, r, Follower{
		Load: func() (func(*mvccpb.KeyValue), func()) {
			all = M{} // no change follows a read that has failed
			return func(kv *mvccpb.KeyValue) { put(all, kv) }, func() { changed(all) }
		},
		Change: func(events []*mvccpb.Event) {
			for _, event := range events {
				put(all, event.Kv)
			}
			changed(all)
		},
		Failed: failed,
	})
}

// position makes the copy one that the store has at mark.revision. It reads the range only if it must.
func (f Follower) position(ctx context.Context, client *clientv3.Client, r keyspace.Range, mark *bookmark) error {
	resumed, err := mark.resume(ctx, client, r)
	if resumed || err != nil {
		return err
	}
	each, commit := f.Load()
	*mark, err = read(ctx, client, r, 0, func(kv *mvccpb.KeyValue) error { each(kv); return nil })
	if err == nil {
		commit()
	}
	return err
}
