package backend

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

func open(t *testing.T, path string) *Backend {
	t.Helper()
	b, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
	return b
}

func content(t *testing.T, store *mvcc.Store) string {
	t.Helper()
	var out bytes.Buffer
	view := store.View()
	for rev := max(view.Compacted, 1); rev <= view.Rev; rev++ {
		for v, err := range view.Range(nil, nil, rev) {
			if err != nil {
				t.Fatal(err)
			}
			fmt.Fprintf(&out, "%d %s=%s %d %d %d %d %d\n", rev, v.Key(), v.Value(), v.Create, v.Mod, v.Count, v.Lease, v.Note)
		}
	}
	return out.String()
}

// TestComesBack writes a store's changes, compacts, defragments, and reads it all back.
func TestComesBack(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	b := open(t, path)
	store := mvcc.New()
	for i := range 300 {
		txn, batch := store.Begin(), &Batch{}
		txn.Put(fmt.Appendf(nil, "%d", i%20), bytes.Repeat([]byte("x"), i), int64(i%3))
		txn.Note(int64(i % 5))
		if i%7 == 0 {
			txn.Delete([]byte("1"), []byte("2"))
		}
		for _, v := range txn.Commit() {
			batch.PutVersion(v)
		}
		if err := b.Commit(batch, uint64(i+1), 2); err != nil {
			t.Fatal(err)
		}
	}
	gone, err := store.Compact(250)
	if err != nil {
		t.Fatal(err)
	}
	batch := &Batch{}
	for _, v := range gone {
		batch.DeleteVersion(v)
	}
	batch.Put(Meta, []byte(MetaFinishedCompact), Revision(250, 0, false))
	if err := b.Commit(batch, 301, 3); err != nil {
		t.Fatal(err)
	}

	before, _ := b.Size()
	if err := b.Defragment(); err != nil {
		t.Fatal(err)
	}
	if after, used := b.Size(); after >= before || used > after {
		t.Errorf("%d bytes became %d, %d of them used", before, after, used)
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path+unfinished, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	again := open(t, path)
	if _, err := os.Stat(path + unfinished); err == nil {
		t.Error("half a file was left")
	}
	if index, term := again.Index(); index != 301 || term != 3 {
		t.Errorf("index %d, term %d", index, term)
	}
	loaded, err := again.Load()
	if err != nil {
		t.Fatal(err)
	}
	if got, want := content(t, loaded), content(t, store); got != want {
		t.Errorf("the store came back as\n%.2000s\nwant\n%.2000s", got, want)
	}
}

// TestDefragmentMeanwhile writes and compacts while the file is copied.
func TestDefragmentMeanwhile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	b := open(t, path)
	store := mvcc.New()
	index := uint64(0)
	write := func() {
		index++
		batch := &Batch{}
		if index%10 == 0 {
			gone, err := store.Compact(store.View().Rev - 5)
			if err != nil {
				t.Fatal(err)
			}
			for _, v := range gone {
				batch.DeleteVersion(v)
			}
			batch.Put(Meta, []byte(MetaFinishedCompact), Revision(store.View().Compacted, 0, false))
		}
		txn := store.Begin()
		txn.Put(fmt.Append(nil, index%200), bytes.Repeat([]byte{byte(index)}, 40_000), 0)
		for _, v := range txn.Commit() {
			batch.PutVersion(v)
		}
		if err := b.Commit(batch, index, 1); err != nil {
			t.Fatal(err)
		}
	}
	for range 100 {
		write()
	}
	done := make(chan error)
	go func() { done <- b.Defragment() }()
	before := index
	for ended := false; !ended; {
		select {
		case err := <-done:
			if err != nil {
				t.Fatal(err)
			}
			ended = true
		default:
			write()
		}
	}
	if index < before+5 {
		t.Errorf("only %d writes while the file was copied", index-before)
	}
	write()
	b.Close()
	loaded, err := open(t, path).Load()
	if err != nil {
		t.Fatal(err)
	}
	if content(t, loaded) != content(t, store) {
		t.Error("the copy differs")
	}
}

func TestSnapshotAndInstall(t *testing.T) {
	dir := t.TempDir()
	b := open(t, filepath.Join(dir, "db"))
	batch := &Batch{}
	batch.Put(Users, []byte("root"), []byte("1"))
	if err := b.Commit(batch, 7, 1); err != nil {
		t.Fatal(err)
	}
	snapshot, err := b.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	later := &Batch{}
	later.Put(Users, []byte("root"), []byte("2"))
	if err := b.Commit(later, 8, 1); err != nil {
		t.Fatal(err)
	}
	file, err := os.Create(filepath.Join(dir, "received"))
	if err != nil {
		t.Fatal(err)
	}
	if n, err := snapshot.WriteTo(file); err != nil || n != snapshot.Size || snapshot.Index != 7 {
		t.Errorf("%d bytes of %d at %d, %v", n, snapshot.Size, snapshot.Index, err)
	}
	file.Close()
	snapshot.Close()

	other := open(t, filepath.Join(dir, "other"))
	if err := other.Install(file.Name()); err != nil {
		t.Fatal(err)
	}
	if value := other.Get(Users, "root"); string(value) != "1" {
		t.Errorf("the snapshot holds %q, want what was there when it began", value)
	}
}

func TestSecondProcess(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	open(t, path)
	if _, err := Open(path); err == nil || err.Error() != fmt.Sprintf("cannot open %s: it is in use by another process", path) {
		t.Error(err)
	}
}

// TestReplaceUnderReader has a slow reader, and nobody waits for it but Close.
func TestReplaceUnderReader(t *testing.T) {
	b := open(t, filepath.Join(t.TempDir(), "db"))
	batch := &Batch{}
	batch.Put(Users, []byte("root"), []byte("1"))
	if err := b.Commit(batch, 7, 1); err != nil {
		t.Fatal(err)
	}
	snapshot, err := b.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Defragment(); err != nil {
		t.Fatal(err)
	}
	if err := b.Commit(&Batch{}, 8, 1); err != nil {
		t.Fatal(err)
	}
	if n, err := snapshot.WriteTo(io.Discard); err != nil || n != snapshot.Size || snapshot.Index != 7 {
		t.Errorf("%d bytes of %d at %d, %v", n, snapshot.Size, snapshot.Index, err)
	}
	if err := snapshot.Close(); err != nil {
		t.Error(err)
	}
	if index, _ := b.Index(); index != 8 {
		t.Errorf("the new file is at %d", index)
	}
}
