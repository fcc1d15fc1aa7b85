package encryption

import (
	"errors"
	"fmt"
	"math"
	"os"
	"time"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/disk/forecast"
	"github.com/corebox-os/corebox/pkg/disk/sealed"
	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
)

// announcementTime is for how long a host may be on after a change of its firmware was announced.
const announcementTime = 24 * time.Hour

func readClock() (uint64, error) {
	t, err := openTPM()
	if err != nil {
		return 0, err
	}
	defer func() { _ = t.Close() }()
	return t.Clock()
}

// readHost remembers the keys at its first call in a boot, which comes before any enrollment.
func readHost(now tpm.Policy) (forecast.Host, error) {
	host, err := forecast.Read(os.DirFS("/"), now.SecureBoot)
	if err != nil || exists(forecast.BootKeysFile) {
		return host, err
	}
	return host, atomicfile.Write(forecast.BootKeysFile, host.KeysDigest(), 0o644)
}

// onTrial reports whether the node may still fall back by itself. The files are the health gate's.
func onTrial() bool { return exists("/run/corebox/trial") && !exists("/run/corebox/blessed") }

// settleBoot is settle, except in a trial whose fallback cannot be predicted. That needs the
// seals or the announcement with which the trial has begun.
func settleBoot(v *sealed.Volume, now tpm.Policy) error {
	host, err := readHost(now)
	if err != nil {
		return err
	}
	_, unpredictable := host.States()
	if unpredictable != nil && onTrial() {
		return nil
	}
	return settle(v, now)
}

// settle seals the node key to this boot, and to the next ones as far as they can be predicted.
func settle(v *sealed.Volume, now tpm.Policy, more ...[]byte) error {
	clock, err := readClock()
	if err != nil {
		return err
	}
	host, err := readHost(now)
	if err != nil {
		return err
	}
	next, err := host.States()
	if err != nil {
		next = nil // the updater and the health check report it where it matters
	}
	return v.Settle(now, append(next, more...), clock)
}

// ExpectFirmwareChange lets a boot with other firmware or firmware keys unlock STATE. That boot
// seals the key to its own state. With Secure Boot, the TPM ends the offer after a day of uptime.
func ExpectFirmwareChange() error {
	return withUnsealed("announce a change", func(v *sealed.Volume, now tpm.Policy) error {
		if err := settle(v, now); err != nil {
			return err
		}
		return announce(v, now)
	})
}

func announce(v *sealed.Volume, now tpm.Policy) error {
	if now.Arguments == nil { // any system unlocks anyway
		return v.Announce(now, math.MaxInt64)
	}
	clock, err := readClock()
	if err != nil {
		return err
	}
	return v.Announce(now, clock+uint64(announcementTime.Milliseconds()))
}

// Enroll seals the node key to the boots after an update of the firmware's keys, and only then
// calls write. If their PCR 7 cannot be predicted, it needs an announcement.
func Enroll(update secureboot.Update, write func() error) error {
	return withUnsealed("enroll "+string(update.Variable), func(v *sealed.Volume, now tpm.Policy) error {
		if err := expect(v, now, update); err != nil {
			return fmt.Errorf("cannot enroll %s: %w", update.Variable, err)
		}
		writeErr := write()
		settleErr := settle(v, now) // drops the seals that are of no use now
		return errors.Join(writeErr, settleErr)
	})
}

func expect(v *sealed.Volume, now tpm.Policy, update secureboot.Update) error {
	if now.Arguments == nil {
		return announce(v, now)
	}
	host, err := readHost(now)
	if err != nil {
		return err
	}
	next, err := host.After(update).States()
	if err == nil {
		return settle(v, now, next...)
	}
	if isAnnounced(v) {
		return nil
	}
	return fmt.Errorf("STATE would be locked, because PCR 7 cannot be predicted: %w; %s", err, forecast.AnnounceHint)
}

func isAnnounced(v *sealed.Volume) bool {
	clock, err := readClock()
	return err == nil && announcedUntil(v) > clock
}

// announcedUntil returns the TPM's clock at which the announcement ends, or 0.
func announcedUntil(v *sealed.Volume) (until uint64) {
	for _, s := range v.Seals() {
		until = max(until, s.Until)
	}
	return until
}

func withUnsealed(verb string, use func(*sealed.Volume, tpm.Policy) error) error {
	return withVolume(func(v *sealed.Volume) error {
		if !Unsealed() {
			return fmt.Errorf("cannot %s in a boot that the TPM has not unlocked", verb)
		}
		now, err := currentPolicy()
		if err != nil {
			return err
		}
		return use(v, now)
	})
}
