package archive

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"testing"
)

// git archive begins with a global header.
func TestGlobalHeader(t *testing.T) {
	var data bytes.Buffer
	w := tar.NewWriter(&data)
	if err := errors.Join(
		w.WriteHeader(&tar.Header{Typeflag: tar.TypeXGlobalHeader, Name: "pax_global_header", PAXRecords: map[string]string{"comment": "a"}}),
		w.WriteHeader(&tar.Header{Name: "file", Mode: 0o644}), w.Close(),
	); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := unpack(dir, data.Bytes()); err != nil {
		t.Fatal(err)
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 || entries[0].Name() != "file" {
		t.Errorf("got %v, %v", entries, err)
	}
}
