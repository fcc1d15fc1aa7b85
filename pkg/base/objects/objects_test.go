package objects

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestOpenRefuses(t *testing.T) {
	for location, want := range map[string]string{
		"backups":                    "absolute path",
		"gs://bucket":                "absolute path",
		"s3://key:secret@bucket":     "credentials do not belong",
		"s3://bucket?regoin=eu":      "unknown parameter regoin",
		"s3://bucket?addressing=dns": "expected path or virtual",
		"s3://bucket?endpoint=http://127.0.0.1&addressing=virtual": "with a host name",
		"s3://b":                          "invalid bucket",
		"s3://bucket?endpoint=host:9000":  "invalid endpoint",
		"s3://bucket?endpoint=ftp://host": "invalid endpoint",
	} {
		if _, err := Open(location); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", location, err)
		}
	}
}

func TestDirectoryLeavesFreeSpace(t *testing.T) {
	d := newDirectory(t.TempDir())
	free := uint64(30 << 20)
	d.space = func(string) (uint64, uint64, error) {
		free -= 4 << 20
		return free, 100 << 20, nil
	}
	err := d.Put(t.Context(), "chain/large", bytes.NewReader(make([]byte, 20<<20)), -1)
	if err == nil || !strings.Contains(err.Error(), "nearly full") {
		t.Errorf("got %v", err)
	}
	if left, _ := os.ReadDir(d.root); len(left) > 0 {
		t.Errorf("%v is left behind", left)
	}
}

func TestSweepLeavesAnUploadInProgress(t *testing.T) {
	d := newDirectory(t.TempDir())
	dead := filepath.Join(d.root, partPrefix+"dead")
	if err := os.WriteFile(dead, []byte("half"), 0o600); err != nil {
		t.Fatal(err)
	}
	in, out := io.Pipe()
	stored := make(chan error)
	go func() { stored <- d.Put(t.Context(), "chain/live", in, -1) }()
	for range 2 { // the second returns when the first is in the file
		_, _ = out.Write([]byte("some"))
	}
	if err := d.Sweep(t.Context(), nil); err != nil {
		t.Error(err)
	}
	_ = out.Close()
	if err := <-stored; err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(dead); err == nil {
		t.Error("the abandoned part is still there")
	}
}

func TestAnObjectIsSyncedBeforeItGetsItsName(t *testing.T) {
	fsynctest.Check(t, func(dir string) func() error {
		d := newDirectory(dir)
		d.space = func(string) (free, total uint64, err error) { return 1 << 40, 1 << 40, nil }
		return func() error { return d.Put(t.Context(), "store/log", strings.NewReader("entries"), 7) }
	},
		fsynctest.Step{Call: "fsync .part-*", Files: ".part-*=entries", Failed: "none"},
		fsynctest.Step{Call: "fsync store", Files: "store/log=entries"},
		fsynctest.Step{Call: "fsync .", Files: "store/log=entries"},
	)
}

func TestWhichPartsAreSwept(t *testing.T) {
	dir := t.TempDir()
	fsynctest.Write(t, dir, ".part-empty .part-new .part-orphan=x .part-slow=x .part-full/file=x object=x")
	for _, name := range []string{".part-empty", ".part-slow"} {
		require.NoError(t, os.Chtimes(dir+"/"+name, time.Time{}, time.Now().Add(-2*time.Hour)))
	}
	require.NoError(t, os.Symlink("absent", dir+"/.part-gone"))
	writer, err := os.Open(dir + "/.part-slow")
	require.NoError(t, err)
	defer func() { require.NoError(t, writer.Close()) }()
	require.NoError(t, unix.Flock(int(writer.Fd()), unix.LOCK_EX))

	require.ErrorIs(t, newDirectory(dir).Sweep(t.Context(), nil), unix.ENOTEMPTY)
	require.NoError(t, os.RemoveAll(dir+"/.part-full"))
	require.NoError(t, newDirectory(dir).Sweep(t.Context(), nil))
	require.Equal(t, ".part-new .part-slow=x object=x", fsynctest.Files(t, dir))
	require.False(t, orphaned(dir+"/.part-gone"))
}

func TestAPutNeedsItsReserveAndItsContext(t *testing.T) {
	d := newDirectory(t.TempDir())
	d.space = func(string) (free, total uint64, err error) { return maxReserve + 4<<20, 1 << 40, nil }
	require.NoError(t, d.Put(t.Context(), "fits", strings.NewReader("x"), 1))
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, d.Put(ended, "late", strings.NewReader("x"), 1), context.Canceled)
	require.Equal(t, "fits=x", fsynctest.Files(t, d.root))
}
