package installer

import (
	"bytes"
	"testing"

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
