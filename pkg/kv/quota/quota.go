// Package quota keeps what clients store below a prefix within limits, so that one of them
// cannot fill the store for all. It is pure; package apply asks it before each change.
package quota

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/internal/tree"
	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

// A Use is a limit, and what there is of it.
type Use struct {
	Prefix string
	Limit
	Used Limit
}

// The metrics that show what is used, by prefix.
const (
	UsedKeys  = "kvd_quota_used_keys"
	UsedBytes = "kvd_quota_used_bytes"
)

// Uses are all limits of a store, sorted by prefix. They never change: Next returns others.
type Uses []Use

// Load returns the limits that a store holds.
func Load(view *mvcc.View) Uses {
	var all Uses
	for v := range view.Range([]byte(Space), tree.PrefixEnd(Space), 0) { // the newest revision can always be read
		all = all.set(view, v)
	}
	return all
}

// Next returns the uses after a transaction that is about to be committed, or the error for
// the client: what grows must not grow over its limit. One that was set too low only keeps
// things from growing further.
func (all Uses) Next(txn *mvcc.Txn) (Uses, error) {
	changes := txn.Changes()
	isLimit := func(v *mvcc.Version) bool { return bytes.HasPrefix(v.Key(), []byte(Space)) }
	if len(all) == 0 && !slices.ContainsFunc(changes, isLimit) {
		return nil, nil
	}
	next := slices.Clone(all)
	for i := range next {
		u := &next[i]
		for _, v := range changes {
			if !strings.HasPrefix(strings.TrimPrefix(string(v.Key()), v2store.Directories), u.Prefix) {
				continue
			}
			if !v.Deleted() {
				u.Used.add(v, 1)
			}
			if old := v.Prev(); old != nil {
				u.Used.add(old, -1)
			}
		}
		if err := u.check(all[i].Used); err != nil {
			return nil, err
		}
	}
	for _, v := range changes {
		if isLimit(v) {
			next = next.set(txn.View(), v)
		}
	}
	return next, nil
}

func (l *Limit) add(v *mvcc.Version, times int64) {
	l.Keys += times
	l.Bytes += times * int64(v.Size())
}

func (u *Use) check(before Limit) error {
	switch {
	case u.Keys > 0 && u.Used.Keys > max(u.Keys, before.Keys):
		return exceeded(fmt.Sprintf("no more than %d keys may begin with %q", u.Keys, u.Prefix))
	case u.Bytes > 0 && u.Used.Bytes > max(u.Bytes, before.Bytes):
		return exceeded(fmt.Sprintf("the keys that begin with %q may take %d bytes", u.Prefix, u.Bytes))
	}
	return nil
}

// exceeded returns a refusal with the detail by which a client can tell it from other limits.
func exceeded(limit string) error {
	refusal := status.New(codes.ResourceExhausted, "etcdserver: quota exceeded: "+limit)
	detailed, err := refusal.WithDetails(&errdetails.QuotaFailure{})
	if err != nil {
		return refusal.Err()
	}
	return detailed.Err()
}

// set returns the uses with the limit that v holds, or without it when v is a tombstone or
// something else is written there.
func (all Uses) set(view *mvcc.View, v *mvcc.Version) Uses {
	u := Use{Prefix: string(v.Key()[len(Space):])}
	i, found := slices.BinarySearchFunc(all, u, func(a, b Use) int { return strings.Compare(a.Prefix, b.Prefix) })
	if found {
		all = slices.Delete(all, i, i+1)
	}
	var err error
	if u.Limit, err = ParseLimit(string(v.Value())); err != nil || v.Deleted() {
		return all
	}
	for _, space := range []string{"", v2store.Directories} {
		for one := range view.Range([]byte(space+u.Prefix), tree.PrefixEnd(space+u.Prefix), 0) {
			u.Used.add(one, 1)
		}
	}
	return slices.Insert(all, i, u)
}
