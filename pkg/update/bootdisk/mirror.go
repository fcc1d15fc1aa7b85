package bootdisk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
)

// generationFile counts the changes of a mirror's slots. It is the last thing that a disk copies
// from another, so the disk with the higher count has the newer slots.
const generationFile = "loader/corebox-generation"

// A peer is the other disk of a mirror.
type peer struct {
	open func() (*Disk, error)
	note func(problem error) // nil says that it has caught up
}

// localPeers returns the other disks that the array writes to. No other disk is ever touched.
func (d *Disk) localPeers() (peers []peer) {
	for _, half := range mirror.Local.Status().Disks {
		if half.Path == d.path || !half.Works() {
			continue
		}
		peers = append(peers, peer{
			open: func() (*Disk, error) { return d.openPeer(half.Path) },
			note: func(problem error) { _ = mirror.Local.Note(half.Path, problem) }, // there is nowhere else to say it
		})
	}
	return peers
}

func (d *Disk) openPeer(path string) (*Disk, error) {
	dev, err := disk.Open(path, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	const espNumber = 1
	medium := &device{reader: dev.File, esp: disk.Partition(path, espNumber)}
	return &Disk{medium: medium, path: path, size: dev.Size, sector: dev.Sector, bios: d.bios}, nil
}

func (p peer) use(write bool, use func(*Disk, *view) error) error {
	other, err := p.open()
	if err != nil {
		return err
	}
	err = other.locked(write, func(v *view) error { return use(other, v) })
	return errors.Join(err, other.Close())
}

// lead repeats a change on the other disk of a mirror. A failure of that disk does not fail the
// change: it shows in the node's health, and the next change or boot tries again.
func (d *Disk) lead() {
	peers := d.peers()
	v, err := d.nextGeneration(peers)
	for _, p := range peers {
		problem := err
		if problem == nil {
			problem = p.use(true, func(other *Disk, to *view) error { return copier{other, to, d, v}.run() })
		}
		if problem != nil {
			problem = fmt.Errorf("does not have the boot disk's slots: %w", problem)
		}
		p.note(problem)
	}
}

// nextGeneration counts a change, unless a peer is ahead, which the count must never overtake.
func (d *Disk) nextGeneration(peers []peer) (*view, error) {
	v, err := d.scan()
	if err != nil {
		return nil, err
	}
	own, err := v.generation()
	if err != nil {
		return nil, err
	}
	for _, p := range peers {
		var theirs uint64
		_ = p.use(false, func(_ *Disk, other *view) (err error) { // the copy reports a peer that cannot be read
			theirs, err = other.generation()
			return err
		})
		if theirs > own {
			return nil, errors.New("its own are newer; reboot to copy them to the boot disk")
		}
	}
	return v, v.setGeneration(own + 1)
}

// CatchUp is for the initramfs of a node with a mirror. If the boot disk has missed changes of the
// slots, it copies them from the other disk. It reports whether the node must then reboot, because
// it has started another version or other kernel arguments than it should.
func (d *Disk) CatchUp() (reboot bool, err error) {
	if d.peers == nil {
		return false, nil
	}
	for _, p := range d.peers() {
		err := d.locked(true, func(to *view) error {
			return p.use(false, func(other *Disk, from *view) (err error) {
				reboot, err = copier{d, to, other, from}.catchUp()
				return err
			})
		})
		if err != nil {
			return false, fmt.Errorf("cannot compare or copy the slots of the mirror: %w", err)
		}
	}
	return reboot, nil
}

// generation is 0 on a disk that has never been compared.
func (v *view) generation() (uint64, error) {
	text, err := v.files.ReadFile(generationFile, 512)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	number, _ := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64) // a damaged one is replaced
	return number, nil
}

func (v *view) setGeneration(number uint64) error {
	text := fmt.Appendf(nil, "%020d\n", number)
	file, err := v.files.Stat(generationFile)
	if err == nil && file.Size() == int64(len(text)) {
		return v.files.Patch(generationFile, text) // needs no free space
	}
	if err := v.files.WriteFile(generationFile, text); err != nil {
		return err
	}
	return v.files.Repair()
}
