//go:build full

package vm_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/secureboot"
	"github.com/corebox-os/corebox/scripts/vm"
)

// enrollUnnoticed enrolls db.auth as another program would. Without its mark, STATE passes for a plain one.
const enrollUnnoticed = "sudo mv /run/corebox/state-unlocked /run/mark; sudo updatectl secure-boot enroll db.auth; sudo mv /run/mark /run/corebox/state-unlocked"

// TestRotationKeepsStateUnlocked rotates the db key of an encrypted node in the real firmware. Each
// boot has another PCR 7. The last change is made behind the node's back, after an announcement.
func TestRotationKeepsStateUnlocked(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	must := func(data []byte, err error) []byte {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	const config = butaneHeader + "boot_device: {luks: {tpm2: true}}\npasswd: {users: [{name: core, ssh_authorized_keys: [" + sampleKey + "]}]}\n"
	image, err := vm.SignImage(t.Context(), installedWith(t, config), dir, "systemd.show_status=yes")
	must(nil, err)
	first, err := secureboot.Open(filepath.Join(dir, "keys"), secureboot.Access{})
	must(nil, err)
	second, err := first.Rotate(filepath.Join(dir, "second"), secureboot.KeyOptions{})
	must(nil, err)
	_, err = second.Rotate(filepath.Join(dir, "third"), secureboot.KeyOptions{})
	must(nil, err)

	n := start(t, vm.Config{Image: image, SecureBoot: true, TPM: true})
	check := func(command, pattern string) {
		t.Helper()
		output, _ := n.try(command + " 2>&1")
		expectAll(t, output, pattern)
	}
	seen := map[string]bool{}
	unlocked := func() {
		t.Helper()
		n.expect(`encrypted and locked|Finished .*corebox-state-sync\.service`)
		n.up()
		check("sudo nodectl state encryption", `^STATE is encrypted, and the TPM has unlocked it`)
		pcr := n.run("cat /sys/class/tpm/tpm0/pcr-sha256/7")
		if seen[pcr] || t.Failed() {
			t.Fatalf("STATE is locked, or PCR 7 is %s again", pcr)
		}
		seen[pcr] = true
	}
	reboot := func() {
		t.Helper()
		n.run("sudo nodectl probe next-boot && sudo sync")
		n.PowerCut()
		must(nil, n.Start(t.Context()))
		unlocked()
	}
	enroll := func(file string) {
		t.Helper()
		n.pipe(must(os.ReadFile(filepath.Join(dir, file))), "cat >db.auth")
		check("sudo updatectl secure-boot enroll db.auth", `^enrolled db`)
	}
	install := func(program []byte, names string) {
		t.Helper()
		n.pipe(program, `sudo sh -ec 'mkdir -p /run/esp; mount /dev/vda1 /run/esp; cat >/run/new; for f in `+names+`; do cp /run/new $f; done; umount /run/esp; rm /run/new'`)
	}

	n.expect(`rebooting to encrypt STATE`)
	unlocked()
	check("nodectl health", `13-recovery-key.*Nobody has saved`)
	n.run("sudo nodectl state recovery-key")
	check("sudo nodectl health && echo passed", `passed$`)
	enroll("second/" + secureboot.TransitionFile)
	kernel := must(os.ReadFile(filepath.Join(build, "slot/corebox.efi")))
	install(must(second.SignUKI(kernel, secureboot.SignOptions{AddArguments: []string{"systemd.show_status=yes"}})), "/run/esp/EFI/Linux/corebox_*.efi")
	reboot()

	install(must(second.SignProgram(must(os.ReadFile(filepath.Join(build, "slot/loader.efi"))))), "/run/esp/EFI/BOOT/*.EFI /run/esp/EFI/systemd/*.efi")
	enroll("second/db.auth")
	reboot()

	update, err := secureboot.ReadUpdate(filepath.Join(dir, "third", secureboot.TransitionFile))
	must(nil, err)
	const variable = "/sys/firmware/efi/efivars/db-d719b2cb-3d3a-4596-a3bc-dad00e67656f"
	n.pipe(must(os.ReadFile(filepath.Join(dir, "third", secureboot.TransitionFile))), "cat >db.auth")
	n.run(enrollUnnoticed)
	if !strings.HasSuffix(string(n.pipe(nil, "cat "+variable)), string(update.Value())) {
		t.Fatal("the firmware has not taken the update")
	}
	check("sudo nodectl health", `14-next-boot.*would boot with STATE locked`)
	check("nodectl health", `14-next-boot.*would boot with STATE locked`)
	n.run("sudo nodectl state expect-firmware-change")
	check("sudo nodectl state encryption", `a change is expected`)
	reboot()
}
