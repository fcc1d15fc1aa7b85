// Package bootmirror makes, starts and repairs the array of a mirrored boot disk, with mdadm from
// the tools image. Package mirror has the format and the decisions. Provisioning and nodectl call
// it, as root.
package bootmirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/block"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/disk/toolsimage"
	"github.com/corebox-os/corebox/pkg/node/installer"
	"github.com/corebox-os/corebox/pkg/node/internal/modules"
)

// halfWait is how long the other disk may take to appear, if the last boot had it.
const halfWait = 30 * time.Second

// ErrLate says that the other disk has not appeared, which may be for want of its driver.
var ErrLate = errors.New("the other disk of the mirror is missing")

var (
	errStale    = errors.New("has missed writes")
	errDiverged = errors.New("has run without the other disk, and so has other data")
)

// Tests replace mdadm, and what works only on a block device.
var (
	mdadm     = runMdadm
	openDisk  = disk.Open
	inspect   = installer.Inspect
	dataOn    = installer.DataOn
	writeHalf = installer.WriteHalf
)

func runMdadm(ctx context.Context, root string, args ...string) error {
	var output bytes.Buffer
	err := toolsimage.Command{Root: root, Name: "mdadm", Args: args, Stdout: &output, Stderr: &output}.Run(ctx)
	if err != nil {
		return fmt.Errorf("%w: %.300s", err, bytes.TrimSpace(output.Bytes()))
	}
	return nil
}

// Start runs in the initramfs, with the verified root mounted at root. It starts the array of the
// boot disk, or makes one with a single half if that was requested. Unless it is to wait for a
// missing half, it returns ErrLate.
func Start(ctx context.Context, root, bootDisk string, wait bool) error {
	if os.Getppid() != 1 {
		return errors.New("only init runs this; see 'nodectl mirror --help'")
	}
	kernel, err := modules.Open(root)
	if err == nil {
		err = kernel.Load("raid1")
	}
	if err != nil {
		return fmt.Errorf("cannot load raid1: %w", err)
	}
	created, err := createRequested(ctx, root, bootDisk)
	if created || err != nil {
		return err
	}
	own, err := readHalf(bootDisk)
	if err != nil {
		return fmt.Errorf("cannot read the half on %s: %w; boot from the other disk", bootDisk, err)
	}
	choice := mirror.Choose(own, otherHalves(bootDisk))
	if choice.Missing && !wait {
		return ErrLate
	}
	for began := time.Now(); choice.Missing && time.Since(began) < halfWait; {
		time.Sleep(500 * time.Millisecond)
		choice = mirror.Choose(own, otherHalves(bootDisk))
	}
	return assemble(ctx, root, bootDisk, choice)
}

func assemble(ctx context.Context, root, bootDisk string, choice mirror.Choice) error {
	for problem, halves := range map[error][]mirror.Half{errStale: choice.Stale, errDiverged: choice.Diverged} {
		for _, h := range halves {
			err := mirror.Local.Note(h.Disk, problem)
			if err == nil && h.Disk == bootDisk {
				err = mirror.Local.NoteBooted(h.Disk)
			}
			if err != nil {
				return err
			}
		}
	}
	if !slices.ContainsFunc(choice.Halves, func(h mirror.Half) bool { return !h.Rebuilding }) {
		return fmt.Errorf("the rebuild of %s has not finished, and the other disk is missing", choice.Halves[0].Disk)
	}
	args := []string{"--assemble", mirror.Device, "--run", "--config=none"}
	for _, h := range choice.Halves {
		args = append(args, h.Partition)
	}
	return mdadm(ctx, root, args...)
}

// withState opens a disk and finds its STATE.
func withState(path string, flag int, use func(*disk.Disk, *gpt.Table, gpt.Partition) error) error {
	d, err := openDisk(path, flag)
	if err != nil {
		return err
	}
	defer func() { _ = d.Close() }() // every write is synced
	// md writes past the page cache.
	if err := unix.Fadvise(int(d.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
		return err
	}
	table, err := d.Table()
	if err != nil {
		return err
	}
	state, found := table.FindType(gpt.Var)
	if !found {
		return errors.New("it has no STATE")
	}
	return use(d, table, state)
}

func readHalf(path string) (h mirror.Half, err error) {
	err = withState(path, os.O_RDONLY, func(d *disk.Disk, _ *gpt.Table, state gpt.Partition) error {
		h, err = mirror.ReadHalf(io.NewSectionReader(d, state.Start, state.Size))
		h.Disk, h.Partition = path, disk.Partition(path, state.Number)
		return err
	})
	if err == nil {
		_, err = os.Stat(h.Partition) // the kernel may still be scanning, or the disk is unfinished
	}
	return h, err
}

// otherHalves leaves out the disks that cannot be read, or are no half.
func otherHalves(bootDisk string) (halves []mirror.Half) {
	devices, _ := block.Host().Devices()
	for _, d := range devices {
		if d.Kind != "disk" || d.Size == 0 || d.Path == bootDisk {
			continue
		}
		if h, err := readHalf(d.Path); err == nil {
			halves = append(halves, h)
		}
	}
	return halves
}
