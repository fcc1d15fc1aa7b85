package blob

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

const text = "sixteen bytes..."

func open(t *testing.T) Store {
	t.Helper()
	s, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func digestOf(t *testing.T, content string) v1.Hash {
	t.Helper()
	digest, _, err := v1.SHA256(strings.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}
	return digest
}

func resume(t *testing.T, s Store, digest v1.Hash, size int64) *Partial {
	t.Helper()
	p, err := s.Resume(digest, size)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestBrokenTransferGoesOn(t *testing.T) {
	s, digest := open(t), digestOf(t, text)
	p := resume(t, s, digest, int64(len(text)))
	io.WriteString(p, text[:7])
	if err := p.Commit(); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("7 of 16 bytes were committed: %v", err)
	}
	p.Close()

	p = resume(t, s, digest, int64(len(text)))
	if p.Have() != 7 {
		t.Fatalf("%d bytes are there, want 7", p.Have())
	}
	io.WriteString(p, text[7:])
	if err := p.Commit(); err != nil {
		t.Fatal(err)
	}
	p.Close()
	if got, err := s.Read(digest); err != nil || string(got) != text {
		t.Errorf("read %q, %v", got, err)
	}
	if _, err := s.Resume(digest, int64(len(text))); !errors.Is(err, os.ErrExist) {
		t.Errorf("content that is there was fetched again: %v", err)
	}
}

func TestLies(t *testing.T) {
	s, digest := open(t), digestOf(t, text)
	p := resume(t, s, digest, 16)
	io.WriteString(p, "sixteen other by")
	if err := p.Commit(); !errors.Is(err, ErrDigest) {
		t.Errorf("wrong content: %v", err)
	}
	p.Close()
	p = resume(t, s, digest, 16)
	defer p.Close()
	if p.Have() != 0 {
		t.Error("wrong content stayed")
	}
	if _, err := io.WriteString(p, text+"!"); !errors.Is(err, ErrDigest) {
		t.Errorf("more than was promised: %v", err)
	}
	if _, err := s.Size(digest); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("something is in the store: %v", err)
	}
}

func TestWaitForTheOther(t *testing.T) {
	s, digest := open(t), digestOf(t, text)
	first := resume(t, s, digest, 16)
	second := make(chan error)
	go func() {
		_, err := s.Resume(digest, 16)
		second <- err
	}()
	io.WriteString(first, text)
	if err := first.Commit(); err != nil {
		t.Fatal(err)
	}
	first.Close()
	if err := <-second; !errors.Is(err, os.ErrExist) {
		t.Errorf("the second transfer: %v", err)
	}
}

func TestAddDelete(t *testing.T) {
	s := open(t)
	digest, size, err := s.Add(strings.NewReader(text))
	if err != nil || size != 16 || digest != digestOf(t, text) {
		t.Fatalf("added %s, %d bytes, %v", digest, size, err)
	}
	small, err := s.Put([]byte("{}"))
	if err != nil {
		t.Fatal(err)
	}
	if all, err := s.All(); err != nil || len(all) != 2 {
		t.Errorf("all: %v, %v", all, err)
	}
	for range 2 {
		if err := s.Delete(small); err != nil {
			t.Error(err)
		}
	}
	if all, _ := s.All(); len(all) != 1 || all[0] != digest {
		t.Errorf("after deleting: %v", all)
	}
}

// TestTidy looks what stays of transfers that were cut short: those that may still go on.
func TestTidy(t *testing.T) {
	s := open(t)
	whole, err := s.Put([]byte("{}"))
	if err != nil {
		t.Fatal(err)
	}
	young, old := strings.Repeat("a", 64), strings.Repeat("b", 64)
	for _, name := range []string{"sha256/." + whole.Hex + ".123", "partial/new-1", "partial/" + young, "partial/" + old} {
		if err := os.WriteFile(filepath.Join(s.dir, name), []byte("half"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	then := time.Now().Add(-2 * abandoned)
	if err := errors.Join(os.Chtimes(filepath.Join(s.dir, "partial", old), then, then), s.Tidy()); err != nil {
		t.Fatal(err)
	}
	left, err := filepath.Glob(filepath.Join(s.dir, "*/*"))
	if want := []string{filepath.Join(s.dir, "partial", young), s.path(whole)}; err != nil || !slices.Equal(left, want) {
		t.Errorf("left %v, %v; want %v", left, err, want)
	}
}

func TestABlobIsSyncedBeforeItGetsItsName(t *testing.T) {
	fsynctest.Check(t, func(dir string) func() error {
		s, err := Open(dir)
		require.NoError(t, err)
		return func() error {
			_, _, err := s.Add(strings.NewReader("layer"))
			return err
		}
	},
		fsynctest.Step{Call: "fsync partial/*", Files: "partial/*=layer", Failed: "none"},
		fsynctest.Step{Call: "fsync sha256", Files: "sha256/*=layer"},
	)
}
