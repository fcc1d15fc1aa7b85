package snapshot

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

func pageBytes(t *testing.T, path string) (size int64) {
	db, err := backend.Read(path)
	if err != nil {
		t.Fatal(err)
	}
	err = db.View(func(tx *bbolt.Tx) error {
		size = tx.Size()
		return nil
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	return size
}

// All pages that one commit rewrites are in memory, and are new in the file. So the file's growth
// shows how large the commits were.
func TestABumpDropsTheHistoryInParts(t *testing.T) {
	const keys = 12_000
	path := filepath.Join(t.TempDir(), "db")
	file, err := backend.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	batch, value := &backend.Batch{}, make([]byte, 2048)
	for i := range int64(keys) {
		old := mvcc.NewVersion(fmt.Append(nil, i), value, 2+2*i, 2+2*i, 0, 1, 0)
		newest := mvcc.NewVersion(old.Key(), value, old.Create, old.Mod+1, 0, 2, 0)
		batch.PutVersion(old)
		batch.PutVersion(newest)
	}
	if err := errors.Join(err, file.Commit(batch, 1, 1), file.Close()); err != nil {
		t.Fatal(err)
	}
	before := pageBytes(t, path)
	if err := prepare(path, 100, nil); err != nil {
		t.Fatal(err)
	}
	if growth := pageBytes(t, path) - before; growth > 3*flushBytes/2 {
		t.Errorf("the file has grown by %d bytes", growth)
	}
	if file, err = backend.OpenReadOnly(path); err != nil {
		t.Fatal(err)
	}
	store, err := file.Load()
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
	kept := 0
	for v, err := range store.View().Range([]byte("0"), nil, 0) {
		if err != nil || v.Count != 2 || v.Prev() != nil {
			t.Fatalf("%+v: %v", v, err)
		}
		kept++
	}
	if kept != keys || store.View().Compacted != 2*keys+1+100 {
		t.Errorf("%d keys are left, compacted at %d", kept, store.View().Compacted)
	}
}
