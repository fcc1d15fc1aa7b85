package esp

import (
	"errors"
	"testing"
	"testing/fstest"
)

func TestBootOrigin(t *testing.T) {
	const fromUEFI, fromGRUB = "11111111-2222-3333-4444-555555555555", "aaaaaaaa-2222-3333-4444-555555555555"
	root := fstest.MapFS{"proc/cmdline": {Data: []byte("quiet\n")}}
	if _, err := BootOrigin(root); !errors.Is(err, ErrNoLoader) {
		t.Errorf("without a bootloader: %v", err)
	}
	root["proc/cmdline"].Data = []byte("quiet corebox.esp=" + fromGRUB + "\n")
	if o, err := BootOrigin(root); err != nil || !o.BIOS || o.Partition.String() != fromGRUB {
		t.Errorf("under GRUB: %+v, %v", o, err)
	}
	for name, file := range efiVars(map[string]string{"LoaderDevicePartUUID": fromUEFI}) {
		root[Vars[1:]+"/"+name] = file
	}
	if o, err := BootOrigin(root); err != nil || o.BIOS || o.Partition.String() != fromUEFI {
		t.Errorf("under systemd-boot: %+v, %v", o, err)
	}
}

func TestBootOriginFollowsInit(t *testing.T) {
	const old, own = "11111111-2222-8333-4444-555555555555", "aaaaaaaa-2222-4333-4444-555555555555"
	root := fstest.MapFS{"proc/cmdline": {Data: []byte("corebox.esp=" + old)}, OriginFile[1:]: {Data: []byte(own + " /dev/sdb1\n")}}
	if o, err := BootOrigin(root); err != nil || !o.BIOS || o.Partition.String() != own || o.Device() != "/dev/sdb1" {
		t.Errorf("after init has renewed the ID: %+v, %v", o, err)
	}
	root[OriginFile[1:]].Data = []byte("cannot tell which\n")
	if o, err := BootOrigin(root); err == nil || err.Error() != "cannot tell which" || o != (Origin{}) {
		t.Errorf("if init is in doubt: %+v, %v", o, err)
	}
}
