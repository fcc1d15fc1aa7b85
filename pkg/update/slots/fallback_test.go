package slots

import (
	"errors"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

func TestOnlyATrialFallsBack(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	image := filepath.Join(dir, "disk")
	check(errors.Join(disktest.MakeSlot(dir, "1"), disktest.MakeImage(image, dir), disktest.MakeSlot(dir, "2")))
	two, err := disktest.ReadSlot(dir)
	check(err)
	for i, boot := range []struct {
		can   bool
		slots Slots
		then  func(*bootdisk.Disk) error
	}{
		{false, Slots{Running: "1"}, two.Stage},
		{false, Slots{Running: "1"}, (*bootdisk.Disk).Activate},
		{true, Slots{Running: "2", Others: []string{"1"}}, (*bootdisk.Disk).Reject},
		{false, Slots{Running: "1", Failed: []string{"2"}, FellBack: "2"}, (*bootdisk.Disk).Activate},
		{true, Slots{Running: "2", Others: []string{"1"}}, (*bootdisk.Disk).Bless},
		{false, Slots{Running: "2", Others: []string{"1"}}, (*bootdisk.Disk).Bless},
	} {
		version, err := disktest.Boot(image)
		check(err)
		d, err := bootdisk.OpenImage(image, version)
		check(err)
		can, err := canFallBack(d)
		check(err)
		state, err := d.State()
		check(errors.Join(err, boot.then(d), d.Close()))
		if got := ofState(state); can != boot.can || !reflect.DeepEqual(got, boot.slots) {
			t.Errorf("boot %d: %+v, can fall back: %v", i+1, got, can)
		}
	}
}
