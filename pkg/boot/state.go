package boot

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"time"
	"uuid"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/blkid"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
)

const (
	varDir = sysroot + "/var"
	runDir = "/run/corebox"
	// lost exists while /var is in memory; it holds the reason. The health check reads it.
	lost = runDir + "/state-lost"
	// stateLink is a symlink to STATE's partition, mounted or not.
	stateLink = runDir + "/state-device"
)

// mountState mounts STATE at /var. When that cannot be, or in a rescue boot, the machine goes
// on with a /var in memory: it stays within reach, and STATE is free to be repaired.
func (b *boot) mountState() error {
	if err := os.MkdirAll(runDir, 0o755); err != nil {
		return err
	}
	err := b.openState()
	if errors.Is(err, errSealOpen) || errors.Is(err, errCaughtUp) {
		return err
	}
	if err != nil {
		return b.loseState(err)
	}
	b.decideRescue(varDir)
	if b.rescue == noRescue {
		return nil
	}
	if err := unix.Unmount(varDir, 0); err != nil {
		return fmt.Errorf("cannot unmount STATE for a rescue boot: %w", err)
	}
	return b.leaveState(errors.New("a rescue boot does not mount STATE"))
}

// loseState goes on without a STATE that cannot be used.
func (b *boot) loseState(reason error) error {
	b.say(problem, "%v; continuing without STATE: /var is in memory and what is written there will be lost", reason)
	b.notice("10-state", fmt.Sprintf("This node runs without its data: %v.", reason))
	return b.leaveState(reason)
}

// leaveState mounts a /var in memory, and copies there what lets the operator in.
func (b *boot) leaveState(reason error) error {
	b.stateless = true
	if err := os.WriteFile(lost, []byte(reason.Error()+"\n"), 0o644); err != nil {
		return err
	}
	if err := mount("tmpfs", varDir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=0755,size=50%"); err != nil {
		return err
	}
	b.salvageState()
	if b.rescue == noRescue {
		return nil
	}
	return b.prepareRescue()
}

// openState makes a file system on a STATE that is empty, mounts it and grows it to the
// end of the disk.
func (b *boot) openState() error {
	if b.slot.doubt != nil {
		return b.slot.doubt
	}
	p, found := b.slot.table.FindType(gpt.Var)
	if !found {
		return fmt.Errorf("cannot find STATE: %s has no partition of the type %v", b.slot.path, gpt.Var)
	}
	path := disk.Partition(b.slot.path, p.Number)
	b.mirrored = isMirrored(p, path)
	if b.mirrored {
		if err := b.startMirror(); err != nil {
			return err
		}
		size, err := sizeOf(mirror.Device)
		if err != nil {
			return fmt.Errorf("cannot open STATE: %w", err)
		}
		path, p.Size = mirror.Device, size
	}
	if encrypted, err := b.openEncrypted(p, path); encrypted {
		return err
	}
	if err := os.Symlink(path, stateLink); err != nil {
		return fmt.Errorf("cannot record the device of STATE: %w", err)
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("cannot open STATE: %w", err)
	}
	defer f.Close()
	// What lies behind the partition may be left over from the disk's earlier life, so
	// this looks before the partition grows. The claim tells the next boot, if power goes.
	empty, err := ext4.Empty(f, p.Size)
	if err != nil {
		return fmt.Errorf("cannot read STATE: %w", err)
	}
	if empty {
		if err := ext4.Claim(f); err != nil {
			return fmt.Errorf("cannot prepare STATE: %w", err)
		}
	}
	size := p.Size
	if grown, err := b.growPartition(p); err != nil {
		b.say(problem, "cannot grow STATE: %v", err)
	} else {
		size = grown.Size
	}
	if empty {
		if err := b.makeState(f, size); err != nil {
			return err
		}
	}
	if err := b.mountChecked(f); err != nil {
		return err
	}
	if err := growFilesystem(f, size); err != nil {
		b.say(problem, "%v", err)
	}
	return nil
}

// growPartition extends STATE to the end of the disk, in the partition table and in the
// kernel, unless a config has set its size or it is mirrored.
func (b *boot) growPartition(p gpt.Partition) (gpt.Partition, error) {
	if p.Attributes&gpt.FixedSize != 0 || b.mirrored {
		return p, nil
	}
	dev, err := disk.Open(b.slot.path, os.O_RDWR)
	if err != nil {
		return p, err
	}
	defer dev.Close()
	table := b.slot.table
	old := table.Size()
	if err := table.Resize(dev.Size); err != nil {
		return p, err
	}
	grown, err := table.Grow(p.Number)
	if err != nil || grown == p && table.Size() == old {
		return p, err
	}
	if err := table.Write(dev); err != nil {
		return p, err
	}
	if grown == p {
		return p, nil
	}
	b.say(note, "STATE grows from %d to %d MiB", p.Size>>20, grown.Size>>20)
	return grown, dev.Resize(grown)
}

func (b *boot) makeState(f *os.File, size int64) error {
	if size < ext4.Size {
		return fmt.Errorf("cannot make a file system on STATE: it has %d MiB and needs %d", size>>20, ext4.Size>>20)
	}
	id := ext4.Identity{UUID: uuid.NewV4(), Created: time.Now()}
	rand.Read(id.HashSeed[:])
	b.say(note, "STATE is empty: making a file system")
	direct, err := os.OpenFile(f.Name(), os.O_RDONLY|unix.O_DIRECT, 0)
	if err != nil {
		return fmt.Errorf("cannot open STATE: %w", err)
	}
	defer direct.Close()
	return ext4.Make(uncached{f, direct}, id)
}

// usable says what is wrong with the contents of STATE, if something is.
func usable(path string, c blkid.Content, err error) error {
	switch {
	case errors.Is(err, blkid.ErrAmbiguous):
		return fmt.Errorf("cannot use STATE: %s has %w; %s", path, err, giveUp(path))
	case err != nil:
		return fmt.Errorf("cannot read STATE: %w", err)
	case c.Type == "ext4":
		return nil
	case c.Type != "":
		return fmt.Errorf("cannot use STATE: %s holds %s, not ext4; %s", path, c.Type, giveUp(path))
	case c.Table != "":
		return fmt.Errorf("cannot use STATE: %s holds a partition table (%s), not ext4; %s", path, c.Table, giveUp(path))
	}
	return fmt.Errorf("cannot use STATE: %s holds unrecognised data; %s", path, giveUp(path))
}

// giveUp tells a person how to let go of what a partition holds; nothing here does it.
func giveUp(path string) string {
	return fmt.Sprintf("to erase it: echo '%s' > %s, and restart", ext4.ClaimText, path)
}
