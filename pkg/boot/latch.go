package boot

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
)

// errSealOpen ends a boot in which root could have the TPM unseal an encrypted STATE.
var errSealOpen = errors.New("a signed image does not boot with the seal open; choose the rescue entry of the boot menu, or turn the TPM off")

// measuredVariable is set by systemd-stub once it has measured the kernel image into a TPM.
const measuredVariable = "StubPcrKernelImage-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f"

// A firmware is what the latch needs of the host. Its errors wrap fs.ErrNotExist for what the
// host does not have.
type firmware struct {
	openTPM  func() (io.ReadWriteCloser, error)
	variable func(name string) ([]byte, error)
}

// latch keeps the TPM from unsealing any STATE until the next boot. Every boot does it, because
// a plain STATE or a live system may be an attacker's, with the real one beside it.
func (b *boot) latch() error {
	if b.latched {
		return nil
	}
	// Ending the boot helps only where the policy admits nothing else: an unsigned image can be
	// replaced, and the rescue entry has no signed PCR 11.
	satisfiesPolicy := b.line.signed && !b.options.Rescue
	err := b.extendPCR()
	if errors.Is(err, fs.ErrNotExist) {
		if !satisfiesPolicy || !b.wasMeasured() {
			return nil
		}
		// Root could bind the driver later.
		err = errors.New("the firmware has measured this boot, but Linux finds no TPM")
	}
	switch {
	case err == nil:
		b.latched = true
	case satisfiesPolicy:
		return fmt.Errorf("cannot extend PCR 15 of the TPM: %w; %w", err, errSealOpen)
	default:
		b.say(problem, "cannot extend PCR 15 of the TPM: %v", err)
	}
	return nil
}

// wasMeasured is true if that cannot be found out.
func (b *boot) wasMeasured() bool {
	_, err := b.firmware.variable(measuredVariable)
	return !errors.Is(err, fs.ErrNotExist)
}

func (b *boot) extendPCR() error {
	tpm, err := b.firmware.openTPM()
	if err != nil {
		return err
	}
	defer func() { _ = tpm.Close() }()
	return handover.Latch(tpm)
}

func openTPM() (io.ReadWriteCloser, error) {
	// With os.Open, which does not block, a read would return before the response.
	fd, err := unix.Open("/dev/tpmrm0", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "/dev/tpmrm0"), nil
}
