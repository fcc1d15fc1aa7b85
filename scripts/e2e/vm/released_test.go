//go:build full

package vm_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/scripts/update/lab"
	"github.com/corebox-os/corebox/scripts/vm"
)

// TestRelease020UpdatesItself is for the oldest updater.
func TestRelease020UpdatesItself(t *testing.T) {
	t.Parallel()
	updateAndRollBack(t, "0.2.0")
}

// TestRelease090UpdatesItself is for the previous release.
func TestRelease090UpdatesItself(t *testing.T) {
	t.Parallel()
	updateAndRollBack(t, "0.9.0")
}

// updateAndRollBack has a node of an earlier release, with a cluster, a changed /etc and a container,
// take this version from its repository by a delta, and then roll back.
func updateAndRollBack(t *testing.T, earlier string) {
	const later = "1.0"
	l := lab.New(t, "../../..")
	n := l.Start(l.ReleasedDisk(earlier))
	t.Log(l.Add(later, earlier, nil))
	n.Blessed(earlier)
	n.Run("nodectl init --subnet 10.0.2.0/24 --name first; nodectl label first role=web; echo mine >/etc/note")
	n.AddData()
	intact := func() {
		t.Helper()
		n.CheckData()
		n.Await("nodectl nodes", `first .* healthy +voter .*role=web`)
		n.Want("cat /etc/note; systemctl --failed --no-legend --plain", "^mine$")
	}
	intact()

	l.Promote(later)
	n.Blessed(later)
	n.Await("updatectl history", `(?s)from a delta.*1\.0 +completed`)
	intact()
	n.Run("kvctl put /later written-later; box create --name later app true")

	n.Reboot("updatectl rollback")
	n.Blessed(earlier)
	intact()
	n.Want("kvctl get /later; box ps -a", "(?s)written-later.*later")
	n.Await("updatectl status", `1\.0 was rejected`)
}

// TestRelease020KeepsAnEncryptedState boots the init of 0.2.0, as the boot menu can, beside a LUKS volume.
func TestRelease020KeepsAnEncryptedState(t *testing.T) {
	t.Parallel()
	d := newSmallDisk(t, 512)
	d.build = lab.New(t, "../../..").Command("scripts/released", "disk", "0.2.0")
	file := filepath.Join(t.TempDir(), "volume")
	command(t, exec.Command("truncate", "-s", "20M", file))
	format := exec.Command("cryptsetup", "luksFormat", "--batch-mode", "--disable-locks", "--key-file=-", "--pbkdf=pbkdf2", "--pbkdf-force-iterations=1000",
		"--luks2-metadata-size=256k", file)
	format.Stdin = strings.NewReader("key")
	command(t, format)
	volume, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	d.write(d.state.Start, string(volume))

	n := d.boot(vm.Config{})
	expectAll(t, n.off(), `continuing without STATE`, `tmpfs /var tmpfs`, `probe: done`)
	raw := filepath.Join(t.TempDir(), "raw")
	command(t, exec.Command("qemu-img", "convert", "-O", "raw", n.Disk, raw))
	command(t, exec.Command("cmp", fmt.Sprint("--bytes=", len(volume)), fmt.Sprint("--ignore-initial=0:", d.state.Start), file, raw))
}
