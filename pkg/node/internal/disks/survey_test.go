package disks

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/mkfs"
)

func TestSurveyProtectsDisks(t *testing.T) {
	file := filepath.Join(t.TempDir(), "disk")
	if err := os.WriteFile(file, make([]byte, 8<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	output, err := exec.Command("losetup", "--find", "--show", file).Output()
	if err != nil {
		t.Skipf("no loop device: %v", err)
	}
	device := strings.TrimSpace(string(output))
	defer func() { _ = exec.Command("losetup", "-d", device).Run() }()
	err = with(device, os.O_RDWR, func(d *disk.Disk) error { // holds it as a mount would
		for _, err := range []error{
			new(Work).surveyDisk(types.Disk{Device: device, WipeTable: new(true)}),
			new(Work).surveyVolume(types.Filesystem{Device: device, Format: new("swap"), WipeFilesystem: new(true)}),
		} {
			if !errors.Is(err, errInUse) {
				t.Errorf("a disk in use: %v", err)
			}
		}
		return mkfs.Swap(d.File, d.Size, mkfs.Options{})
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := new(Work).surveyDisk(types.Disk{Device: device, Partitions: []types.Partition{{Number: 1}}}); err == nil || !strings.Contains(err.Error(), "holds swap") {
		t.Errorf("a disk with content: %v", err)
	}
}
