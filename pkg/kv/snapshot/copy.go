package snapshot

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
)

// create makes the file at path with what write puts into it, all of it on the disk.
func create(path string, write func(io.Writer) error) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if err = write(f); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// ErrNoChecksum says that a file does not end as a snapshot does. The text is etcdutl's.
var ErrNoChecksum = errors.New("snapshot missing hash but --skip-hash-check=false")

// isSealed reports whether a file begins as those of zstd or age do. A database begins with zeros.
func isSealed(f *os.File) bool {
	var head [4]byte
	_, _ = f.ReadAt(head[:], 0) // the copy reports an error
	return string(head[:]) == "\x28\xb5\x2f\xfd" || string(head[:]) == "age-"
}

// copyChecked copies the store out of a snapshot file, and fails at the end when its
// checksum is wrong or missing, unless skip is set.
func copyChecked(to io.Writer, path string, skip bool) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.IsDir() {
		return fmt.Errorf("cannot restore %s: it is a directory, not a snapshot file; for continuous backups, use 'kvctl backup restore'", path)
	}
	if isSealed(f) {
		return fmt.Errorf("cannot restore %s: it is compressed or encrypted; if it is part of a continuous backup, use 'kvctl backup restore' with the backup's URL", path)
	}
	size := info.Size()
	if hasSum(size) {
		size -= sha256.Size
	} else if !skip {
		return ErrNoChecksum
	}
	sum := sha256.New()
	if _, err := io.CopyN(io.MultiWriter(to, sum), f, size); err != nil {
		return err
	}
	if skip {
		return nil
	}
	want, err := io.ReadAll(f)
	if err != nil {
		return err
	}
	if got := sum.Sum(nil); !bytes.Equal(got, want) {
		return fmt.Errorf("expected sha256 %x, got %x: the file is corrupt or truncated", want, got)
	}
	return nil
}
