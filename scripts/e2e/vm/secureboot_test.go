//go:build full

package vm_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/scripts/vm"
)

// TestSecureBoot boots a signed image with a plain STATE, on a host whose SMBIOS tables ask for
// another root, a shell and a rescue boot. It then rotates the db key in the real firmware,
// and chooses the rescue entry.
func TestSecureBoot(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	image, err := vm.SignImage(t.Context(), filepath.Join(build, "corebox.raw"), dir, "systemd.show_status=yes")
	if err != nil {
		t.Fatal(err)
	}
	const forSystemd = "systemd.unit=emergency.target systemd.mask=sshd.service"
	unsigned := "roothash=" + strings.Repeat("1", 64) + " rdinit=/nothing debugfs=on corebox.break corebox.rescue " + forSystemd
	n := start(t, vm.Config{Image: image, SecureBoot: true, Cmdline: unsigned})
	n.expect(`init: this image is signed, and ignores the added kernel arguments`)
	n.up()
	expectAll(t, n.run("sudo updatectl secure-boot status; cat /proc/cmdline /sys/kernel/security/lockdown; grep -c debugfs /proc/filesystems || true"),
		`^Secure Boot is on\nPK   corebox PK \w+\ndb   corebox db \w+\n`,
		`BOOTX64.EFI: accepted, signed by corebox db`, `version \S+: accepted, signed by corebox db`,
		`show_status=yes corebox.signed --\n`, `\[integrity\]`, `\n0\s*$`)
	expectAll(t, n.run("sudo dmesg | grep 'mem auto-init'"), `heap free:on`)

	keys, err := secureboot.Open(filepath.Join(dir, "keys"), secureboot.Access{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := keys.Rotate(filepath.Join(dir, "next"), secureboot.KeyOptions{}); err != nil {
		t.Fatal(err)
	}
	enroll := func(file string) string {
		t.Helper()
		data, err := os.ReadFile(filepath.Join(dir, file))
		if err != nil {
			t.Fatal(err)
		}
		return string(n.pipe(data, "cat >db.auth; sudo updatectl secure-boot enroll db.auth 2>&1 || true"))
	}
	expectAll(t, enroll("next/db.auth"), `would not boot: .* is not in db`)
	expectAll(t, enroll("next/"+secureboot.TransitionFile), `^enrolled db: corebox db \w+, `+keys.Name())
	expectAll(t, enroll("keys/db.auth"), `the firmware refuses it`)
	expectAll(t, n.run("sudo updatectl secure-boot status"), `\ndb   corebox db \w+, `+keys.Name())

	n.run("sudo sync")
	n.PowerCut()
	(&patient{node: n}).chooseInMenu()
	n.expect(`Secure Boot is on, so the console stays closed`)
	n.awaitLogin()
	n.run("grep -w corebox.rescue /proc/cmdline && test ! -e /etc/systemd/system/serial-getty@.service.d/rescue.conf")
}
