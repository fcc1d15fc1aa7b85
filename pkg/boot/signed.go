package boot

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// signedEnd is kargs.SignedEnd, whose package the small init does not link.
const signedEnd = " corebox.signed --"

// A commandLine is the kernel's, split where the owner's signature stops covering it.
type commandLine struct {
	signed             bool
	trusted, untrusted string
}

// splitCommandLine trusts all of an unsigned image's line. So it does without UEFI, where nothing
// checks a signature and GRUB appends what the node needs.
func splitCommandLine(line string, uefi bool) commandLine {
	before, after, signed := strings.Cut(line, signedEnd)
	if !signed || !uefi {
		return commandLine{trusted: line}
	}
	return commandLine{signed: true, trusted: before + signedEnd, untrusted: strings.TrimSpace(after)}
}

// trust returns the part of the kernel's command line that this boot obeys.
func (b *boot) trust(line string) string {
	b.line = splitCommandLine(line, exists("/sys/firmware/efi"))
	return b.line.trusted
}

// hideUnsigned keeps what was appended to a signed command line from systemd and all other
// programs, which unlike Linux read on after "--".
func (b *boot) hideUnsigned() error {
	if b.line.untrusted == "" {
		return nil
	}
	b.say(problem, "this image is signed, and ignores the added kernel arguments %.300q", b.line.untrusted)
	const file = "/run/corebox-cmdline"
	if err := os.WriteFile(file, []byte(b.line.trusted+"\n"), 0o444); err != nil {
		return fmt.Errorf("cannot hide unsigned kernel arguments: %w", err)
	}
	if err := unix.Mount(file, "/proc/cmdline", "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("cannot hide unsigned kernel arguments: %w", err)
	}
	return nil
}

// keepsConsoleClosed reports whether a rescue boot must ask for a login, because anyone can choose
// one in the boot menu. Whoever can turn Secure Boot off gets the open console back.
func (b *boot) keepsConsoleClosed() bool {
	if !b.line.signed || b.rescue != rescueChosen || secureBootOff() {
		return false
	}
	b.say(problem, "Secure Boot is on, so the console stays closed: log in with an SSH key")
	return true
}

// secureBootOff is false if that cannot be found out.
func secureBootOff() bool {
	const valueAt = 4 // after the attributes
	data, err := efiVariable("SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c")
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	return len(data) > valueAt && data[valueAt] == 0
}

// efiVariable returns fs.ErrNotExist ONLY if the firmware says that the variable is not set.
func efiVariable(name string) ([]byte, error) {
	const dir = "/efivars"
	if err := mount("efivarfs", dir, "efivarfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return nil, errors.New(err.Error())
	}
	defer func() { _ = unix.Unmount(dir, 0) }()
	return os.ReadFile(dir + "/" + name)
}
