package mountinfo

import (
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestParse(t *testing.T) {
	mounts, err := Parse(strings.NewReader(`36 35 98:0 /mnt1 /mnt\0402 rw,noatime master:1 shared:2 - ext3 /dev/root rw,errors=continue
21 27 0:20 / /proc rw - proc  rw`))
	if err != nil || len(mounts) != 2 {
		t.Fatal(mounts, err)
	}
	want := Mount{36, 35, unix.Mkdev(98, 0), "/mnt1", "/mnt 2", "rw,noatime", "ext3", "/dev/root", "rw,errors=continue"}
	if mounts[0] != want {
		t.Errorf("got %+v, want %+v", mounts[0], want)
	}
	if mounts[1].Path != "/proc" || mounts[1].Source != "" {
		t.Errorf("got %+v", mounts[1])
	}
}

func TestSelf(t *testing.T) {
	mounts, err := Self()
	if err != nil || len(mounts) == 0 {
		t.Fatal(mounts, err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add("36 35 98:0 /mnt1 /mnt2 rw,noatime master:1 - ext3 /dev/root rw")
	f.Add(`1 1 1:1 \0 \ - - - - - `)
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = Parse(strings.NewReader(text)) // must not panic
	})
}
