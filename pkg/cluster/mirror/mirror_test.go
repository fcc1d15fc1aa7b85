package mirror

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/storetest"
)

func TestRestoreBetweenReadAndWatch(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	store := storetest.Start(t)
	put := func() int64 {
		reply, err := store.Client().Put(ctx, "key", "value")
		if err != nil {
			t.Fatal(err)
		}
		return reply.Header.Revision
	}
	first := put()
	restore := store.Backup()
	put()
	read := put()
	restore()
	put()
	if err := Await(ctx, store.Client(), read, "key"); !errors.Is(err, ErrBehind) {
		t.Errorf("from a revision that the store no longer has: %v", err)
	}
	if err := Await(ctx, store.Client(), first, "other", "key"); err != nil {
		t.Errorf("from one that it has: %v", err)
	}
}
