package installer

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/luks"
)

// attemptVariable has the progress of the disk that the firmware was last told to boot, and a byte
// that counts the attempts since it changed.
const attemptVariable = "CoreboxBootAttempt-6f1c0f0e-3b5a-4d53-9a57-c0eb0c5e7a11"

// maxAttempts allows for one boot that a power cut ends before it has mounted STATE.
const maxAttempts = 2

// errIgnored keeps a medium that comes first from rebooting for ever. OVMF, for one, does not
// even look at a disk that QEMU's boot order lacks.
var errIgnored = errors.New("the firmware was told to boot it, and has started this medium again")

// progress returns a value that every boot of an installation changes: it covers the superblock
// of STATE, plain or encrypted, which has the time of the last mount, or that of its mirror.
func progress(disk io.ReaderAt, table *gpt.Table) ([]byte, error) {
	sum := sha256.New()
	sum.Write(table.ID[:])
	state, _ := table.FindType(gpt.Var) // without one, it is the start of the disk
	for _, offset := range []int64{0, luks.DataOffset} {
		if _, err := io.Copy(sum, io.NewSectionReader(disk, state.Start+offset, 8192)); err != nil {
			return nil, err
		}
	}
	return sum.Sum(nil), nil
}

// noteAttempt returns errIgnored if the disk has not booted in maxAttempts. It then starts to count
// again, so that the next start of the medium tries the disk once more.
func (v variables) noteAttempt(progress []byte) error {
	file, prefix := filepath.Join(string(v), attemptVariable), append([]byte(persistent), progress...)
	var attempts byte
	if old, err := os.Open(file); err == nil {
		defer func() { _ = old.Close() }()
		data, _ := io.ReadAll(old) // an unreadable count is none
		if count, same := bytes.CutPrefix(data, prefix); same && len(count) == 1 {
			attempts = count[0]
		}
		_ = unix.IoctlSetPointerInt(int(old.Fd()), unix.FS_IOC_SETFLAGS, 0) // efivarfs has made it immutable
	}
	if attempts >= maxAttempts {
		return errors.Join(errIgnored, os.Remove(file))
	}
	return os.WriteFile(file, append(prefix, attempts+1), 0o644)
}
