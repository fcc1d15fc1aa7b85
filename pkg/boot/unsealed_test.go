package boot

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/thread"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// inInitramfs runs do below a root of its own. That has an encrypted partition, /state, and a
// stand-in for `nodectl open-state`, which writes its arguments to /asked and runs a command.
func inInitramfs(t *testing.T, command string, do func()) {
	need.Root(t)
	need.Programs(t, "/bin/busybox")
	shell, err := os.ReadFile("/bin/busybox")
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	for name, text := range map[string]string{
		"sh": string(shell), "dev/null": "", "run/corebox/.keep": "",
		"state":                      "LUKS\xba\xbe" + strings.Repeat("\x00", 2*handover.HeaderSize),
		sysroot + "/usr/bin/corebox": "#!/sh\necho \"$*\" >/asked\n" + command,
	} {
		name = filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	err = thread.Run(func() error {
		if err := unix.Unshare(unix.CLONE_FS); err != nil {
			return err
		}
		if err := unix.Chroot(root); err != nil {
			return err
		}
		if err := unix.Chdir("/"); err != nil {
			return err
		}
		do()
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// withFailingTPM returns a boot whose latch fails, and calls tried when it is tried.
func withFailingTPM(tried func()) *boot {
	b := &boot{console: new(console)}
	b.firmware.openTPM = func() (io.ReadWriteCloser, error) {
		tried()
		return nil, unix.EIO
	}
	return b
}

func TestWhichBootsCountAsUnlocked(t *testing.T) {
	for name, c := range map[string]struct {
		helper                 string
		rescue                 bool
		unlocked, noCredential bool
	}{
		"the TPM unseals":  {helper: "echo open", unlocked: true, noCredential: true},
		"a new volume":     {helper: "echo new", unlocked: true},
		"the TPM refuses":  {helper: "exit 1"},
		"the rescue entry": {helper: "echo open", rescue: true},
	} {
		inInitramfs(t, c.helper, func() {
			var asked []byte // by the time of the latch
			b := withFailingTPM(func() { asked, _ = os.ReadFile("/asked") })
			b.options.Rescue = c.rescue
			encrypted, err := b.openEncrypted(b.slot.data, "/state") // there is no volume to mount
			if !encrypted || len(asked) == 0 || strings.Contains(string(asked), "--locked") != c.rescue {
				t.Errorf("%s: asked for %q before the latch; encrypted: %t, %v", name, asked, encrypted, err)
			}
			if exists(handover.UnlockedFile) != c.unlocked || exists(handover.LockedFile) == c.unlocked || b.unsealed != c.unlocked {
				t.Errorf("%s: %+v, %v", name, b.crypt, err)
			}
			if environment := b.systemdEnvironment(); slices.Contains(environment, "CREDENTIALS_DIRECTORY="+handover.SystemCredentials) != c.noCredential {
				t.Errorf("%s: systemd gets %q", name, environment)
			}
		})
	}
}

// A live boot has no STATE, and so meets the latch only before systemd starts.
func TestNothingUnsignedIsUsedWithTheSealOpen(t *testing.T) {
	inInitramfs(t, "echo open", func() {
		b := withFailingTPM(func() {})
		b.line.signed = true
		if _, err := b.openEncrypted(b.slot.data, "/absent"); !errors.Is(err, errSealOpen) {
			t.Errorf("before a plain STATE: %v", err)
		}
		if err := b.switchRoot(); !errors.Is(err, errSealOpen) {
			t.Errorf("before systemd: %v", err)
		}
	})
}
