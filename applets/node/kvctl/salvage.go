package kvctl

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A salvage reads a range from a store that may have lost some values. One of those fails every
// response that it is in, so after a failure the salvage lists the keys, and halves what fails.
type salvage struct {
	*request
	options []clientv3.OpOption // the consistency
	visit   func(*mvccpb.KeyValue) error

	revision   int64
	lost       int
	unreadable int // a member that does not respond may have them
}

// eachIntactKey is eachKey that goes on around lost values. It names their keys, and then fails.
func (r *request) eachIntactKey(ctx context.Context, prefix string, visit func(*mvccpb.KeyValue) error, options ...clientv3.OpOption) error {
	next, bounds, err := keyRange([]string{prefix}, true, false)
	if err != nil {
		return err
	}
	end := string(clientv3.OpGet(next, bounds...).RangeBytes())
	next = string(clientv3.OpGet(next, bounds...).KeyBytes())
	s := &salvage{request: r, options: slices.Clip(options), visit: visit}
	for part, err := range r.scan(ctx, next, append(s.options, clientv3.WithRange(end))...) {
		if meetsDamage(err) || status.Code(err) == codes.Unavailable { // the member may not know yet that it stays
			return s.rest(ctx, next, end)
		}
		if err != nil {
			return err
		}
		s.revision = cmp.Or(s.revision, part.GetHeader().GetRevision())
		for _, kv := range part.Kvs {
			if err := visit(kv); err != nil {
				return err
			}
			next = string(kv.Key) + "\x00"
		}
	}
	return nil
}

// meetsDamage reports whether an error may be about a value. Internal is a large response that ends early.
func meetsDamage(err error) bool {
	return status.Code(err) == codes.DataLoss || status.Code(err) == codes.Internal || status.Code(err) == codes.Aborted
}

func (s *salvage) rest(ctx context.Context, from, end string) error {
	for part, err := range s.scan(ctx, from, append(s.options, clientv3.WithRange(end), clientv3.WithKeysOnly(), clientv3.WithRev(s.revision))...) {
		if err != nil {
			return err
		}
		s.revision = cmp.Or(s.revision, part.GetHeader().GetRevision())
		for keys := range slices.Chunk(part.Kvs, 64) {
			if err := s.read(ctx, keys); err != nil {
				return err
			}
		}
	}
	if s.unreadable > 0 {
		return fmt.Errorf("this member is corrupt: it cannot read the values of %d keys, and all others were exported; "+
			"start the other members, or export from one of them", s.lost+s.unreadable)
	}
	if s.lost > 0 {
		return fmt.Errorf("the store is corrupt: the values of %d keys are lost, and all others were exported", s.lost)
	}
	return nil
}

func (s *salvage) read(ctx context.Context, keys []*mvccpb.KeyValue) error {
	response, err := s.get(ctx, keys)
	switch {
	case meetsDamage(err) && len(keys) > 1:
		if err := s.read(ctx, keys[:len(keys)/2]); err != nil {
			return err
		}
		return s.read(ctx, keys[len(keys)/2:])
	case meetsDamage(err) && !s.isLost(ctx, string(keys[0].Key), err):
		s.unreadable++
		_, err := fmt.Fprintf(s.tool.Err, "unreadable: %q\n", keys[0].Key)
		return err
	case meetsDamage(err):
		s.lost++
		_, err := fmt.Fprintf(s.tool.Err, "lost: %q\n", keys[0].Key)
		return err
	case err != nil:
		return err
	}
	for _, kv := range response.Kvs {
		if err := s.visit(kv); err != nil {
			return err
		}
	}
	return nil
}

// isLost takes the error of reading one key. A response that ends early does not say why, but a
// comparison with the value does.
func (s *salvage) isLost(ctx context.Context, key string, err error) bool {
	if status.Code(err) == codes.Internal {
		ctx, cancel := s.within(ctx)
		defer cancel()
		count := clientv3.OpGet(key, append(s.options, clientv3.WithCountOnly())...) // it sets the consistency
		_, err = s.store.Txn(ctx).If(clientv3.Compare(clientv3.Value(key), ">", "")).Then(count).Commit()
	}
	return status.Code(err) == codes.DataLoss
}

func (s *salvage) get(ctx context.Context, keys []*mvccpb.KeyValue) (*pb.RangeResponse, error) {
	ctx, cancel := s.within(ctx)
	defer cancel()
	end := string(keys[len(keys)-1].Key) + "\x00"
	response, err := s.store.Get(ctx, string(keys[0].Key), append(s.options, clientv3.WithRange(end), clientv3.WithRev(s.revision))...)
	return (*pb.RangeResponse)(response), err
}
