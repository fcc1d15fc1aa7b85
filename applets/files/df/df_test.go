package df

import (
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/mountinfo"
	"github.com/corebox-os/corebox/pkg/base/size"
)

func TestPrint(t *testing.T) {
	systems := []system{
		{Mount: mountinfo.Mount{Source: "/dev/vda3", Type: "ext4", Path: "/var"}, Statfs_t: unix.Statfs_t{Frsize: 4096, Blocks: 1000, Bfree: 400, Bavail: 350}},
		{Mount: mountinfo.Mount{Source: "tmpfs", Type: "tmpfs", Path: "/run"}, Statfs_t: unix.Statfs_t{Frsize: 4096}},
	}
	var out strings.Builder
	table{size.Human, "Size", "Avail", "Use%", []string{"source", "fstype", "size", "used", "avail", "pcent", "target"}}.print(&out, systems)
	want := `Filesystem     Type   Size  Used Avail Use% Mounted on
/dev/vda3      ext4   4.0M  2.4M  1.4M  64% /var
tmpfs          tmpfs     0     0     0    - /run
`
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}
