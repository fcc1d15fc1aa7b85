package boot

import (
	"errors"
	"fmt"
	"os"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
)

// errCaughtUp ends a boot from a disk of a mirror that had an older version than the other.
var errCaughtUp = errors.New("this disk had missed an update, and has now copied it from the other disk of the mirror")

// isMirrored reports whether STATE's partition is a half of a mirror, or is to become one.
func isMirrored(p gpt.Partition, partition string) bool {
	if p.Attributes&mirror.Attribute != 0 {
		return true
	}
	f, err := os.Open(partition)
	if err != nil {
		return false // openState reports it
	}
	defer func() { _ = f.Close() }()
	size, _ := mirror.Requested(f)
	return size > 0
}

// startMirror starts the array that holds STATE.
func (b *boot) startMirror() error {
	if err := os.MkdirAll(mirror.Dir, 0o755); err != nil {
		return err
	}
	b.leave(runDir+"/health.d/16-mirror", "# advisory\nnodectl probe mirror\n")
	catchUp := fmt.Sprint("--catch-up=", !b.options.Rescue)
	outcome, err := runHelper("open-mirror", catchUp, b.slot.path)
	if outcome == mirror.Late {
		b.say(problem, "waiting for the other disk of the mirror")
		for _, module := range b.drivers { // its controller may have appeared after the boot disk's
			b.loadModule(module)
		}
		outcome, err = runHelper("open-mirror", "--wait", catchUp, b.slot.path)
	}
	switch {
	case err != nil:
		return fmt.Errorf("cannot start the mirror of STATE: %w", err)
	case outcome == mirror.Reboot:
		return errCaughtUp
	}
	return nil
}

func sizeOf(device string) (int64, error) {
	d, err := disk.Open(device, os.O_RDONLY)
	if err != nil {
		return 0, err
	}
	return d.Size, d.Close()
}
