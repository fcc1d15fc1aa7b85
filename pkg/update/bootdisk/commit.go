package bootdisk

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/fat"
)

// workspace is the free space that a commit may need for copies of directories and small
// files. The file reserveName holds as much, so that Bless and Reject work on a full ESP.
func (v *view) workspace() int64 { return 16 * v.files.ClusterSize() }

// commit makes the ESP express the statuses in v.
func (v *view) commit() error {
	first, second := order(v.running, v.other)
	lastResort := first
	if second.status == Good {
		lastResort = second
	}
	steps := []func() error{
		func() error { return v.files.WriteFile(esp.LastResortFile, esp.LastResort(lastResort.image.Version)) },
		func() error { return v.writeKernels(first, second) },
	}
	// The last resort must never be a slot on trial. It moves away from the other slot
	// BEFORE that is activated, and back to it AFTER that is deactivated.
	if lastResort == v.other {
		slices.Reverse(steps)
	}
	for _, step := range []func() error{v.reclaim, v.withdrawEntries, steps[0], steps[1], v.offerEntry, v.files.Repair} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// reclaim frees lost clusters, and the reserve if space is short.
func (v *view) reclaim() error {
	free, err := v.files.Free()
	if err != nil {
		return err
	}
	if free < v.workspace() {
		if err := v.files.Truncate(esp.Folder + "/" + reserveName); err != nil {
			return err
		}
	}
	return v.files.Repair()
}

// writeKernels changes both UKIs' names, their records and GRUB's state in one atomic step.
func (v *view) writeKernels(first, second *slot) error {
	first.file.Name, second.file.Name = first.firstName(), second.secondName(first)
	var kernels []fat.Entry
	records := map[string]record{}
	for _, s := range []*slot{second, first} { // the one that firmware will rename goes last
		if s.status == Empty {
			continue
		}
		s.record.Status, s.record.Fallback = s.status, s == second && s.status == Good
		if s.status != Trial {
			s.record.Before = ""
		}
		if s.status != Failed {
			s.record.Reason = ""
		}
		records[s.image.RootHash.String()] = s.record
		kernels = append(kernels, s.file)
	}
	recordsFile, err := v.storeRecords(records)
	if err != nil {
		return err
	}
	grubFiles, err := v.storeGRUB(first, second)
	if err != nil {
		return err
	}
	reserve, err := v.storeReserve()
	if err != nil {
		return err
	}
	return v.files.WriteDir(esp.Folder, slices.Concat(v.foreign, []fat.Entry{reserve, recordsFile}, grubFiles, kernels))
}

func (v *view) storeRecords(records map[string]record) (fat.Entry, error) {
	data, err := json.MarshalIndent(records, "", "  ")
	if err != nil {
		return fat.Entry{}, err
	}
	data = append(data, '\n')
	if bytes.Equal(data, v.records) {
		return v.files.Stat(esp.Folder + "/" + recordsName)
	}
	v.records = data
	return v.files.Store(recordsName, bytes.NewReader(data), int64(len(data)))
}

func (v *view) storeReserve() (fat.Entry, error) {
	size := v.workspace()
	if file, err := v.files.Stat(esp.Folder + "/" + reserveName); err == nil && file.Size() == size {
		return file, nil
	}
	free, err := v.files.Free()
	if err != nil {
		return fat.Entry{}, err
	}
	if free < 2*size {
		size = 0
	}
	return v.files.Store(reserveName, bytes.NewReader(make([]byte, size)), size)
}
