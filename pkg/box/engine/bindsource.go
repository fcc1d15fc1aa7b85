package engine

import (
	"errors"
	"fmt"
	"os"
	"path"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/hostpath"
)

// makeBindSource creates the missing source of a bind mount as a directory, as Docker does.
func makeBindSource(source string) error {
	if source == hostpath.Timezone {
		return hostpath.WriteTimezone()
	}
	err := os.MkdirAll(source, 0o755)
	if err == nil || errors.Is(err, unix.ENOTDIR) { // a file
		return nil
	}
	// Clients look for Docker's words.
	err = fmt.Errorf("error while creating mount source path '%s': %w", source, err)
	if errors.Is(err, unix.EROFS) {
		return fmt.Errorf("%w; use a named volume, or a writable path such as %s", err, path.Join("/srv", source))
	}
	return err
}
