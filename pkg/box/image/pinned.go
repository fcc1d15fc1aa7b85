//go:build !client

package image

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/box/internal/recorddb"
)

type cachingKey struct{}

// Caching returns a context in which Add does not pin an image: the caller can pull it again.
func Caching(ctx context.Context) context.Context {
	return context.WithValue(ctx, cachingKey{}, true)
}

func isCaching(ctx context.Context) bool { return ctx.Value(cachingKey{}) != nil }

// Pinned reports whether a garbage collector must leave the image alone. Only one that was never
// added or tagged outside of Caching is not pinned. A stored image may lack that mark, so
// it is also pinned unless a registry is known to have it under each of its names.
func (i *Image) Pinned() bool {
	if i.pinned || len(i.Digests) == 0 {
		return true
	}
	return slices.ContainsFunc(i.Names, func(name string) bool {
		repository := name[:max(0, strings.LastIndexByte(name, ':'))]
		return !slices.ContainsFunc(i.Digests, func(digest string) bool { return strings.HasPrefix(digest, repository+"@") })
	})
}

// storedRecord returns false for a record that is missing or cannot be decoded.
func storedRecord(tx *bbolt.Tx, id string) (record, bool) {
	var r record
	err := json.Unmarshal(tx.Bucket(imagesBucket).Get([]byte(id)), &r)
	return r, err == nil
}

func pin(tx *bbolt.Tx, id string) error {
	r, ok := storedRecord(tx, id)
	if !ok || r.Pinned {
		return nil
	}
	r.Pinned = true
	return recorddb.Put(tx.Bucket(imagesBucket), id, r)
}
