package release

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/corebox-os/corebox/pkg/base/objects"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
)

// deletionsAtOnce is how many requests fit well into one turn of a bucket's lock.
const deletionsAtOnce = 8

// A bucket shows each write at once, so an interruption leaves what it would leave in a directory.
type bucket struct{ objects.Site }

func (r *Repository) inBucket() bool {
	if r.remote == nil {
		return false
	}
	_, ok := r.remote.destination.(bucket)
	return ok
}

// Value is for the publishers' lock, each of whose values is the object .NAME.
func (b bucket) Value(ctx context.Context, name string) (string, error) {
	data, err := readSmall(b.Get(ctx, "."+name))
	return string(data), err
}

// SetValue writes what Value reads.
func (b bucket) SetValue(ctx context.Context, name, value string) error {
	return b.Write(ctx, "."+name, []byte(value))
}

func (b bucket) prepare(_ context.Context, c change) (applier, error) {
	if len(c.files) == 0 && len(c.deletes) == 0 {
		return nil, nil
	}
	return func(ctx context.Context, base []byte) (int, error) {
		for i, f := range c.files {
			if err := b.put(ctx, c, f, base); err != nil {
				return i, fmt.Errorf("%s: %w", f.name, err)
			}
		}
		for _, name := range c.deletes {
			if err := b.Delete(ctx, name); err != nil {
				return len(c.files), fmt.Errorf("%s: %w", name, err)
			}
		}
		return len(c.files), nil
	}, nil
}

// put makes the writes of metadata conditional. Where the store heeds that, it also stops a request
// that outlasts the lock.
func (b bucket) put(ctx context.Context, c change, f file, base []byte) error {
	if c.creates(f.name) {
		return b.putIf(ctx, f, "")
	}
	if f.name != tufclient.TimestampFile {
		return b.Write(ctx, f.name, f.data)
	}
	present, etag, err := b.readTagged(ctx, f.name)
	if err != nil {
		return err
	}
	if !bytes.Equal(present, base) {
		return errConflict
	}
	return b.putIf(ctx, f, etag)
}

func (b bucket) putIf(ctx context.Context, f file, etag string) error {
	err := b.WriteIf(ctx, f.name, f.data, etag)
	isRefused := errors.Is(err, objects.ErrCondition)
	if !isRefused && !errors.Is(err, objects.ErrContended) {
		return err
	}
	present, current, err := b.readTagged(ctx, f.name)
	switch {
	case err != nil:
		return err
	case bytes.Equal(present, f.data): // the request was repeated, because its response was lost
		return nil
	case isRefused && current == etag: // the condition holds, so this store knows none, and the lock has to do
		return b.Write(ctx, f.name, f.data)
	}
	return errConflict
}

func (b bucket) readTagged(ctx context.Context, name string) (data []byte, etag string, err error) {
	body, etag, err := b.GetTagged(ctx, name)
	data, err = readSmall(body, err)
	return data, etag, err
}
