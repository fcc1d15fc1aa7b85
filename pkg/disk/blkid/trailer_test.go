package blkid

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/clitest"
)

// util-linux is the judge of the signatures that it accepts without a checksum.
func TestSignatureAtTheEnd(t *testing.T) {
	clitest.UseLocked(t)
	const size = 8 << 20
	drbdBitmap := strings.Repeat("\x00", 16) + "\x00\x00\x10\x00" // 4096 bytes a bit
	for _, c := range []struct {
		want   string
		back   int64
		magic  string
		judged bool
	}{
		{"drbd", 4096 - 60, "\x83\x74\x02\x6b" + drbdBitmap, true},
		{"drbd", 4096 - 60, "\x83\x74\x02\x6d" + drbdBitmap, true},
		{"isw_raid_member", 1024, "Intel Raid ISM Cfg Sig. 1.1.00", true},
		{"ddf_raid_member", 512, "\xde\x11\xde\x11", true},
		{"lsi_mega_raid_member", 512, "$XIDE$", true},
		{"promise_fasttrack_raid_member", 63 * 512, "Promise Technology, Inc.", true},
		{"hpt45x_raid_member", 11 * 512, "\xf3\x16\x78\x5a", true},
		{"nvidia_raid_member", 1024, "NVIDIA  ", false},
		{"linux_raid_member", 8192, "\xfc\x4e\x2b\xa9\x01", false},
		{"linux_raid_member", 65536, "\xfc\x4e\x2b\xa9", false},
		{"", 2048, "Intel Raid ISM Cfg Sig. ", false},
	} {
		name := filepath.Join(t.TempDir(), "disk")
		medium := make([]byte, size)
		copy(medium[size-c.back:], c.magic)
		if err := os.WriteFile(name, medium, 0o600); err != nil {
			t.Fatal(err)
		}
		f, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		got, err := Probe(f)
		_ = f.Close()
		if got.Type != c.want || err != nil {
			t.Errorf("%q: got %+v, %v, want %q", c.magic, got, err, c.want)
		}
		if !c.judged {
			continue
		}
		output, err := exec.Command("/sbin/blkid", "-p", "-o", "value", "-s", "TYPE", name).Output()
		if strings.TrimSpace(string(output)) != c.want {
			t.Errorf("%q: blkid finds %q, %v", c.magic, output, err)
		}
	}
}
