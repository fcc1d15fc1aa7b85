package installer

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
)

func TestMirrorEntriesFollowTheCurrentOne(t *testing.T) {
	v := variables(t.TempDir())
	for name, value := range map[string]string{
		"Boot0000": "network", "Boot0001": "the disk", "Boot0002": "a shell", "BootCurrent": "\x01\x00", "BootOrder": "\x00\x00\x01\x00\x02\x00",
	} {
		if err := v.write(name, []byte(value)); err != nil {
			t.Fatal(err)
		}
	}
	var option []byte
	for id, title := range []string{"mirror 2", "mirror 1", "mirror 2"} { // the last is a replacement
		option = loadOption(title, gpt.Partition{ID: gpt.GUID{byte(id)}}, 512)
		if err := v.bootAfterCurrent(title, option); err != nil {
			t.Fatal(err)
		}
	}
	order, _ := v.read("BootOrder")
	replaced, _ := v.read("Boot0003")
	if !bytes.Equal(order, []byte{0, 0, 1, 0, 4, 0, 3, 0, 2, 0}) || !bytes.Equal(replaced, option) {
		t.Errorf("the order is %v, and the entry %q", order, replaced)
	}
}

func TestFirmwareGetsAnEntryForEachDisk(t *testing.T) {
	h := newHost(t)
	h.Mkdir(esp.Vars)
	v := variables(esp.Vars)
	first := h.addDisk("sda").install()
	h.addDisk("sdb").install()
	require.NoError(t, BootFirst("/dev/sda"))
	require.NoError(t, BootEither([]string{"/dev/sda", "/dev/sdb"}))
	if err := BootEither([]string{"/dev/absent"}); err == nil {
		t.Error("a missing disk has an entry")
	}
	order, _ := v.read("BootOrder")
	if len(order) != 6 || order[0] != 0 {
		t.Errorf("the order is %v", order)
	}

	// Firmware compares the entry with the partition table, whose first entry has its ID here.
	id := make([]byte, 16)
	_, err := first.ReadAt(id, 2*512+16)
	require.NoError(t, err)
	if option, _ := v.read("Boot0000"); !bytes.Contains(option, id) {
		t.Errorf("the entry %x lacks the ESP's ID %x", option, id)
	}
}
