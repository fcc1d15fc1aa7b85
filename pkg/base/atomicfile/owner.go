package atomicfile

import (
	"errors"
	"io/fs"
	"os"

	"github.com/corebox-os/corebox/pkg/base/hostfile"
)

func keepOwner(f *os.File, path string) error {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	stat, hasOwner := info.Sys().(*hostfile.Stat)
	if !hasOwner {
		return nil
	}
	if int(stat.Uid) == os.Geteuid() && int(stat.Gid) == os.Getegid() {
		return nil
	}
	return f.Chown(int(stat.Uid), int(stat.Gid))
}
