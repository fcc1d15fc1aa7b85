package archive

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestPackSparse has both GNU tar and Unpack restore files with random holes.
func TestPackSparse(t *testing.T) {
	const size, files = 4<<20 + 77, 8
	random, from := rand.New(rand.NewPCG(3, 4)), t.TempDir()
	for n := range files {
		file, err := os.Create(filepath.Join(from, fmt.Sprint(n)))
		if err != nil {
			t.Fatal(err)
		}
		for i := range n {
			_, failed := file.WriteAt([]byte("data"), []int64{random.Int64N(size), 0, size - 4, random.Int64N(size)}[i%4])
			err = errors.Join(err, failed)
		}
		if err := errors.Join(err, file.Truncate(size), file.Close()); err != nil {
			t.Fatal(err)
		}
	}
	var packed bytes.Buffer
	if err := errors.Join(os.WriteFile(from+"/3-dense", []byte("dense"), 0o600), PackSparse(&packed, from, ".")); err != nil {
		t.Fatal(err)
	}
	if packed.Len() > size {
		t.Errorf("the archive has %d bytes", packed.Len())
	}
	ours, theirs := t.TempDir(), t.TempDir()
	if err := Unpack(ours, bytes.NewReader(packed.Bytes())); err != nil {
		t.Fatal(err)
	}
	compare := exec.Command("sh", "-ec", `tar -C "$2" -x; for d in "$1" "$2"; do diff -r "$0" "$d"; test "$(du -sk "$d" | cut -f1)" -lt 4000; done`, from, ours, theirs)
	compare.Stdin = &packed
	if out, err := compare.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
