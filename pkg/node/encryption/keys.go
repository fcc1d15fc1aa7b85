package encryption

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/boot"
	"github.com/corebox-os/corebox/pkg/disk/dm"
	"github.com/corebox-os/corebox/pkg/disk/luks"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/disk/sealed"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
)

// A Status describes the encryption of STATE.
type Status struct {
	Encrypted bool `json:"encrypted"`
	// Locked says why the TPM has not unlocked STATE in this boot.
	Locked string `json:"locked,omitempty"`
	// Fingerprint identifies the TPM and the state of this boot, if there is a TPM.
	Fingerprint string `json:"fingerprint,omitempty"`
	// SecureBoot says that the key is sealed to Secure Boot being on.
	SecureBoot bool `json:"secureBoot"`
	// PolicyKeys are the SHA-256 sums of the keys whose releases unlock. With none, all do.
	PolicyKeys []string `json:"policyKeys,omitempty"`
	// RecoveryKey is "unseen", "shown" or "given".
	RecoveryKey string `json:"recoveryKey,omitempty"`
	Discard     bool   `json:"discard"`
	// Announced says that a boot with any firmware keys unlocks: see ExpectFirmwareChange.
	Announced bool `json:"firmwareChangeExpected,omitempty"`
}

// ReadStatus returns the zero value for a plain STATE.
func ReadStatus() (s Status, err error) {
	if !Encrypted() {
		return s, nil
	}
	reason, _ := os.ReadFile(handover.LockedFile) // absent after a good boot
	s.Encrypted, s.Locked = true, strings.TrimSpace(string(reason))
	if s.Locked == "" && !Unsealed() {
		s.Locked = "its file system cannot be read"
	}
	if p, err := currentPolicy(); err == nil {
		s.Fingerprint = p.Fingerprint()
	}
	err = withVolume(func(v *sealed.Volume) error {
		s.RecoveryKey, s.Discard = string(v.Recovery()), v.Discards()
		s.Announced = isAnnounced(v)
		policies := v.Policies()
		s.SecureBoot = len(policies) > 0 && !slices.ContainsFunc(policies, func(p tpm.Policy) bool { return p.Arguments == nil })
		for _, p := range policies {
			if p.Key == nil {
				s.PolicyKeys = nil
				break
			}
			s.PolicyKeys = append(s.PolicyKeys, fmt.Sprintf("%x", sha256.Sum256(p.Key)))
		}
		slices.Sort(s.PolicyKeys)
		s.PolicyKeys = slices.Compact(s.PolicyKeys)
		return nil
	})
	return s, err
}

var errClosed = errors.New("STATE is locked; run 'sudo nodectl state unlock' with the recovery key first")

// ShowRecoveryKey passes the recovery key to show.
func ShowRecoveryKey(show func(key string) error) error {
	return withVolume(func(v *sealed.Volume) error {
		if !isOpen() {
			return errClosed
		}
		if err := v.ShowRecoveryKey(show); err != nil {
			return err
		}
		return remind(v)
	})
}

// RotateKeys replaces the node key and the recovery key. It passes the new recovery key to show
// before the old one stops working.
func RotateKeys(show func(key string) error) error {
	if err := mirror.Local.Status().CheckReachesAll(); err != nil {
		return fmt.Errorf("cannot rotate the keys: %w", err)
	}
	return withUnsealed("rotate the keys", func(v *sealed.Volume, policy tpm.Policy) error {
		until := announcedUntil(v)
		if err := v.Rotate(policy, show); err != nil {
			return err
		}
		if until != 0 {
			if err := v.Announce(policy, until); err != nil {
				return err
			}
		}
		if err := settle(v, policy); err != nil {
			return err
		}
		if err := remind(v); err != nil {
			return err
		}
		return leaveDeposit(v, policy)
	})
}

func unlockWith(v *sealed.Volume, input []byte) (mapping dm.Crypt, err error) {
	for _, key := range sealed.Spellings(input) {
		mapping, err = v.Unlock(key)
		if !errors.Is(err, luks.ErrWrongKey) {
			return mapping, err
		}
	}
	return mapping, errors.New("cannot unlock STATE: that is not its recovery key")
}

// Unlock opens a locked STATE with the recovery key, for a repair or to copy its data.
func Unlock(key []byte) error {
	return withVolume(func(v *sealed.Volume) error {
		if isOpen() {
			return nil
		}
		mapping, err := unlockWith(v, key)
		if err != nil {
			return err
		}
		if err := loadModules("/"); err != nil {
			return err
		}
		partition, err := os.Readlink(handover.PartitionLink)
		if err != nil {
			return err
		}
		return openMapping(mapping, partition)
	})
}

// ResealOptions may be zero on a node whose STATE the TPM has unlocked.
type ResealOptions struct {
	RecoveryKey []byte
	// PolicyKeys, in PEM, sign further releases that are to unlock STATE.
	PolicyKeys [][]byte
	// Force allows a policy without Secure Boot or a signature in place of one that had it.
	Force bool
}

// Reseal seals the node key to the TPM and to the state of this boot, and ends an announcement.
func Reseal(o ResealOptions) error {
	return withVolume(func(v *sealed.Volume) error {
		if !Unsealed() {
			if _, err := unlockWith(v, o.RecoveryKey); err != nil {
				return err
			}
		}
		now, err := currentPolicy()
		if err != nil {
			return fmt.Errorf("%w; without a TPM, 'sudo nodectl state unlock' gives access to the data", err)
		}
		if inRescueEntry() && now.Arguments != nil {
			now.Arguments = make([]byte, sha256.Size) // the normal entry measures nothing there
		}
		policies, err := o.policies(v.Policies(), now)
		if err != nil {
			return err
		}
		if err := v.Reseal(policies...); err != nil {
			return err
		}
		if !Unsealed() {
			return nil // the next boot settles
		}
		return settle(v, now)
	})
}

func (o ResealOptions) policies(before []tpm.Policy, now tpm.Policy) ([]tpm.Policy, error) {
	if len(before) > 0 && before[0].Weakens(now) && !o.Force {
		return nil, fmt.Errorf("cannot reseal: %s, so STATE would be less protected; undo that, or use --force", strings.Join(before[0].Changes(now), "; "))
	}
	policies := []tpm.Policy{now}
	for _, key := range o.PolicyKeys {
		other, err := now.WithKey(key)
		if err != nil {
			return nil, err
		}
		policies = append(policies, other)
	}
	return policies, nil
}

func inRescueEntry() bool {
	line, _ := os.ReadFile("/proc/cmdline") // init has read it
	options, _ := boot.ParseOptions(string(line))
	return options.Rescue
}

// An Appeal is what a locked node needs to ask its cluster.
type Appeal struct {
	Cluster
	Ticket string
	Policy tpm.Policy // of this boot
}

// ReadAppeal returns an Appeal without a node's name if the node was in no cluster.
func ReadAppeal() (a Appeal, err error) {
	err = withVolume(func(v *sealed.Volume) error {
		a.Cluster, a.Ticket = v.Access().Cluster, v.Ticket()
		return nil
	})
	if err != nil || a.Node == "" {
		return a, err
	}
	a.Policy, err = currentPolicy()
	return a, err
}

// Accept stores the node key as the cluster has sealed it. The next boot unlocks with it.
func Accept(s tpm.Sealed) error {
	return withVolume(func(v *sealed.Volume) error { return v.Offer(s) })
}
