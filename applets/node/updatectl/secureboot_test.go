//go:build full

package updatectl

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

func TestSecureBootVerbs(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("COREBOX_RELEASE_REPO", "www")
	t.Setenv("COREBOX_RELEASE_KEYS", "keys")
	t.Setenv("COREBOX_BOOT_KEYS", "boot")
	t.Setenv(releasePassphraseVariable, "secret")
	// A line that begins with "!" must fail.
	run := func(line, want string) {
		t.Helper()
		line, fails := strings.CutPrefix(line, "!")
		var out strings.Builder
		c := &cli.Call{Name: "updatectl", Args: strings.Fields(line), Out: bufio.NewWriter(&out), Err: &out}
		err := Main(c)
		_ = c.Out.Flush()
		if (err != nil) != fails || !regexp.MustCompile(want).MatchString(fmt.Sprint(out.String(), err)) {
			t.Fatalf("%s: %v\n%s\nwant %s", line, err, &out, want)
		}
	}
	const upstream = " --repo download/repository --keys upstream-keys "
	run("release init --root-keys 1"+upstream, "created")
	for version, options := range map[string]string{"1": "--channel stable", "2": "--channel stable --required", "3": "--channel stable"} {
		if err := disktest.MakeSlot("slot"+version, version); err != nil {
			t.Fatal(err)
		}
		run("release add --deltas 0"+upstream+options+" slot"+version, "stable")
	}

	run("! secure-boot sign download", "cannot find a repository|release init")
	run("release init --root-keys 1", "created")
	run("! secure-boot sign download", "secure-boot keygen")
	run("! secure-boot keygen --signer dbx=true", "KEY=COMMAND")
	run("! secure-boot keygen --no-passphrase --passphrase-file file", "cannot combine")
	run("! secure-boot keygen boot", "takes none; see its --help")
	run("secure-boot keygen", "needs --vendor-ca")
	run("! secure-boot keygen", "never overwritten")
	run("! secure-boot sign --no-publish download", "without --disk")
	run("! secure-boot sign --kernel-argument corebox.dev download", "only the image")
	run("! secure-boot sign --disk slot1/version download", "exists")
	t.Setenv(releasePassphraseVariable+"_BOOT", "wrong")
	run("! secure-boot sign download", "db.key: wrong passphrase")
	t.Setenv(releasePassphraseVariable+"_BOOT", "")
	run("! secure-boot sign --root www/root.json download", "cannot")
	run("secure-boot sign --channel stable --disk signed.raw --kernel-argument console=ttyS1,9600 download 1", `(?s)signed 1 as "corebox db .*wrote signed.raw`)
	run("! secure-boot sign --channel stable download", "must install 2 first")
	run("! secure-boot sign --channel stable download 2", "lacks the kernel arguments console=ttyS1,9600")
	run("secure-boot sign --channel stable --allow-dropping kernel-argument download 2", `2 \(required\)`)
	run("secure-boot rotate --no-passphrase boot2", "db-transition.auth")
	run("secure-boot sign --boot-keys boot2 --channel stable download", "signed 3")
	run("release verify", "updates 2 to 3")
	run("release pause"+upstream+"3", "paused")
	run("secure-boot sign --channel stable download", "(?s)pausing 3 on stable.*signed 2")
	run("secure-boot sign"+upstream+"download 1", "1 for x86-64/default-signed:\n  stable: every node now")
	run("secure-boot sign"+upstream+"slot2", `2 \(required\).*default-signed`)
	run("secure-boot sign"+upstream+"slot3", "3 for x86-64/default-signed:\n  stable: paused")

	published, err := release.Download(t.Context(), "www", t.TempDir(), release.DownloadOptions{Version: "1"})
	if err != nil {
		t.Fatal(err)
	}
	judge := exec.Command("sh", "-ec", `mcopy -i signed.raw@@1M '::EFI/Linux/corebox_1+3.efi' uki.efi; mcopy -i signed.raw@@1M ::EFI/BOOT/BOOTX64.EFI loader.efi
		sbverify --cert boot/db.crt uki.efi; sbverify --cert boot/db.crt loader.efi; grep -aoh 'console=.* --' uki.efi; sha256sum uki.efi`)
	judge.Stderr = os.Stderr
	output, err := judge.Output()
	if err != nil || !strings.Contains(string(output), "console=ttyS1,9600 corebox.signed --\n"+published.Image.UKI.SHA256) {
		t.Errorf("the disk does not have the published, signed image: %v\n%s", err, output)
	}
}
