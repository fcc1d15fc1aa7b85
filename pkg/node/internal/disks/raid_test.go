package disks

import (
	"bytes"
	"encoding/binary"
	"io"
	"strings"
	"testing"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/disk/blkid"
)

func TestReusableArray(t *testing.T) {
	in := func(uuid, name string, level int) candidate {
		return candidate{held: contents{member: &member{uuid, name, level}}}
	}
	wiped := func(c candidate) candidate { c.wiped = true; return c }
	ours, blank := in("1", "data", 1), candidate{}
	files := candidate{held: contents{Content: blkid.Content{Type: "ext4"}}}
	for name, c := range map[string]struct {
		devices []candidate
		want    string
	}{
		"blank disks":               {[]candidate{blank, blank}, "create"},
		"the array":                 {[]candidate{ours, ours}, "reuse 1"},
		"the array, in a new table": {[]candidate{wiped(ours), wiped(ours)}, "reuse 1"},
		"a replaced disk":           {[]candidate{ours, blank}, "refuse"},
		"a replaced first disk":     {[]candidate{blank, ours}, "refuse"},
		"halves of two arrays":      {[]candidate{ours, in("2", "data", 1)}, "refuse"},
		"another name":              {[]candidate{in("1", "old", 1), in("1", "old", 1)}, "refuse"},
		"another level":             {[]candidate{in("1", "data", 0), in("1", "data", 0)}, "refuse"},
		"an array without a UUID":   {[]candidate{in("", "data", 1), in("", "data", 1)}, "refuse"},
		"a filesystem":              {[]candidate{blank, files}, "refuse"},
		"only one disk is wiped":    {[]candidate{wiped(files), files}, "refuse"},
		"all are wiped":             {[]candidate{wiped(files), wiped(ours)}, "create"},
	} {
		uuid, err := reusableArray(types.Raid{Name: "data", Level: new("mirror")}, c.devices)
		got := "create"
		if err != nil {
			got = "refuse"
		} else if uuid != "" {
			got = "reuse " + uuid
		}
		if got != c.want {
			t.Errorf("%s: got %s (%v), want %s", name, got, err, c.want)
		}
	}
}

const memberSize = 256 << 10

// memberImage has a superblock at an offset, which says that it is at another.
func memberImage(version uint32, at, claims int) []byte {
	image := make([]byte, memberSize)
	super := image[at:]
	binary.LittleEndian.PutUint32(super, 0xa92b4efc)
	binary.LittleEndian.PutUint32(super[4:], version)
	copy(super[16:], strings.Repeat("\xab", 16)+"any:data")
	binary.LittleEndian.PutUint32(super[72:], 5)
	binary.LittleEndian.PutUint64(super[144:], uint64(claims/512))
	return image
}

func sectionOf(image []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(image), 0, int64(len(image)))
}

func TestReadMember(t *testing.T) {
	const end = memberSize - 8<<10
	want := member{strings.Repeat("ab", 16), "data", 5}
	for _, at := range []int{0, 4 << 10, end} {
		if m, err := readMember(sectionOf(memberImage(1, at, at))); err != nil || m == nil || *m != want {
			t.Errorf("a superblock at %d: %+v, %v", at, m, err)
		}
	}
	if m, err := readMember(sectionOf(memberImage(0, memberSize-64<<10, 0))); err != nil || m == nil {
		t.Errorf("metadata 0.90: %+v, %v", m, err)
	}
	if m, err := readMember(sectionOf(memberImage(1, end, end-64<<10))); err != nil || m != nil {
		t.Errorf("the superblock of the last partition: %+v, %v", m, err)
	}
}

func FuzzReadMember(f *testing.F) {
	f.Add(memberImage(1, 0, 0)[:256])
	f.Add(memberImage(1, 4<<10, 4<<10)[:5000])
	f.Fuzz(func(t *testing.T, image []byte) {
		if _, err := readMember(sectionOf(image)); err != nil {
			t.Error(err)
		}
	})
}
