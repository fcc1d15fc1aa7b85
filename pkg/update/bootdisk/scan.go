package bootdisk

import (
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/grub"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/region"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/sdboot"
)

// Files beside the UKIs, where one atomic step changes them all.
const (
	recordsName = "slots.json"
	reserveName = "slots.reserve"
)

// A view is the disk as one operation found it. The operation changes the statuses of the
// slots and commits.
type view struct {
	table          *gpt.Table
	files          *fat.FS
	running, other *slot
	foreign        []fat.Entry // files beside the UKIs that are not corebox's
	records        []byte      // recordsName as it was read
	hasGRUB        bool        // the disk can boot from a BIOS
	grub           grub.State  // as it was read; zero if there is none
}

func (d *Disk) scan() (*view, error) {
	table, err := gpt.Read(d.medium, d.size, d.sector)
	if err != nil {
		return nil, err
	}
	slots, err := findSlots(table)
	if err != nil {
		return nil, err
	}
	v, watched := &view{table: table}, &watchedFile{File: d.medium}
	v.files, err = region.ESP(watched, table)
	if err != nil {
		return nil, err
	}
	if err := v.findKernels(slots); err != nil {
		return nil, err
	}
	records := v.readRecords()
	v.readGRUB()
	for _, s := range slots {
		s.record = records[s.image.RootHash.String()]
		v.countGRUB(s)
		v.countProposal(s, d.commandLine)
	}
	if err := watched.failure.Load(); err != nil {
		return nil, fmt.Errorf("cannot read the EFI system partition: %w", *err)
	}
	isRunning := d.isRunning
	if isRunning == nil {
		next, err := d.next(v)
		if err != nil {
			return nil, err
		}
		isRunning = func(i sdboot.Image) bool { return i.Version == next }
	}
	for i, s := range slots {
		if s.image.Kernel && isRunning(s.image) {
			v.running, v.other = s, slots[1-i]
		}
	}
	if v.running == nil {
		return nil, errors.New("the running version has no intact kernel image in " + esp.Folder + " on the ESP; copy it from a node with the same version before rebooting")
	}
	v.running.status, v.other.status = statuses(v.running, v.other)
	return v, nil
}

func findSlots(table *gpt.Table) ([]*slot, error) {
	slots := []*slot{{name: "A"}, {name: "B"}}
	for _, s := range slots {
		for _, p := range table.Partitions {
			switch {
			case p.Type.IsRoot() && p.Name == "ROOT-"+s.name:
				s.root = p
			case p.Type.IsVerity() && p.Name == "VERITY-"+s.name:
				s.tree = p
			}
		}
		if s.root.Size == 0 || s.tree.Size == 0 {
			return nil, fmt.Errorf("the disk lacks the partition ROOT-%[1]s or VERITY-%[1]s", s.name)
		}
	}
	return slots, nil
}

// findKernels matches UKIs to slots by their root hash. What it passes over is dropped by
// the next commit: second names, truncated images, and images whose root is gone.
func (v *view) findKernels(slots []*slot) error {
	list, err := v.files.ReadDir(esp.Folder)
	if err != nil {
		return err
	}
	for _, file := range list {
		if file.Is(recordsName) || file.Is(reserveName) || file.Is(grub.StateName) {
			continue
		}
		if !isKernel(file) {
			v.foreign = append(v.foreign, file)
			continue
		}
		image := sdboot.InspectFile(v.files, file)
		if image.Err != nil || !image.Kernel {
			continue
		}
		root, tree := image.RootHash.Partitions()
		for _, s := range slots {
			belongs := s.root.ID == root && s.tree.ID == tree
			bestName := !s.image.Kernel || progress(file.Name) > progress(s.file.Name)
			if belongs && bestName {
				s.file, s.image = file, image
			}
		}
	}
	return nil
}

// isKernel includes the 8.3 alias, which is all that a torn rename may leave of a name.
func isKernel(file fat.Entry) bool {
	name := strings.ToLower(file.Name)
	ours := strings.HasPrefix(name, "corebox_") || strings.HasPrefix(name, "corebo~")
	return ours && !file.IsDir() && slices.Contains([]string{".efi", stagedSuffix, failedSuffix}, path.Ext(name))
}

// progress ranks the names of one UKI. The one that counted most boots is kept.
func progress(name string) int {
	if e, ok := esp.ParseEntry(name); ok {
		return e.Done
	}
	return -1
}

// readRecords returns the records by root hash. Without usable ones, as on a new disk, the
// file names alone decide.
func (v *view) readRecords() map[string]record {
	var records map[string]record
	data, err := v.files.ReadFile(esp.Folder+"/"+recordsName, 64<<10)
	if err != nil || json.Unmarshal(data, &records) != nil {
		return nil
	}
	v.records = data
	return records
}

// A watchedFile remembers a read error, so that a file that could not be read just now is
// not taken for a damaged one and removed.
type watchedFile struct {
	File
	failure atomic.Pointer[error]
}

func (w *watchedFile) ReadAt(b []byte, at int64) (int, error) {
	n, err := w.File.ReadAt(b, at)
	if n < len(b) {
		w.failure.Store(&err)
	}
	return n, err
}
