package objects

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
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
