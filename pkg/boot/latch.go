package boot

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/internal/disk/sealed/handover"
)

// errSealOpen ends a boot in which root could have the TPM unseal an encrypted STATE.
var errSealOpen = errors.New("a signed image does not boot with the seal open; choose the rescue entry of the boot menu, or turn the TPM off")

// latch keeps the TPM from unsealing any STATE until the next boot. Every boot does it, because
// a plain STATE or a live system may be an attacker's, with the real one beside it.
func (b *boot) latch() error {
	if b.latched {
		return nil
	}
	err := extendPCR()
	b.latched = err == nil
	fatal := b.judgeLatch(err)
	if fatal == nil && isFault(err) {
		b.say(problem, "cannot extend PCR 15 of the TPM: %v", err)
	}
	return fatal
}

// judgeLatch returns an error if the boot must not go on. That helps only where the policy admits
// nothing else: an unsigned image can be replaced, and the rescue entry has no signed PCR 11.
func (b *boot) judgeLatch(result error) error {
	satisfiesPolicy := b.line.signed && !b.options.Rescue
	if !isFault(result) || !satisfiesPolicy {
		return nil
	}
	return fmt.Errorf("cannot extend PCR 15 of the TPM: %w; %w", result, errSealOpen)
}

// isFault is false on a host without a TPM.
func isFault(result error) bool { return result != nil && !errors.Is(result, unix.ENOENT) }

func extendPCR() error {
	// With os.Open, which does not block, a read would return before the response.
	fd, err := unix.Open("/dev/tpmrm0", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	tpm := os.NewFile(uintptr(fd), "/dev/tpmrm0")
	defer func() { _ = tpm.Close() }()
	return handover.Latch(tpm)
}
