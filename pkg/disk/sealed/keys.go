//go:build !client

package sealed

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/luks"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
)

// modhex has the digits of systemd's recovery keys, which are on the same keys in most keyboard layouts.
const modhex = "cbdefghijklnrtuv"

// recoveryKey has 256 bits, in eight groups of eight letters.
func recoveryKey(volumeKey, salt []byte) string {
	var letters []byte
	for _, b := range derive(volumeKey, "recovery key", salt) {
		letters = append(letters, modhex[b>>4], modhex[b&0xf])
	}
	return grouped(letters)
}

func grouped(letters []byte) string {
	return string(bytes.Join(slices.Collect(slices.Chunk(letters, 8)), []byte("-")))
}

// Spellings returns the keys that a person may have meant by some input, the likeliest first. A
// generated key may be typed in capitals or without its dashes; any key may be followed by a newline.
func Spellings(input []byte) [][]byte {
	letters := strings.ToLower(strings.Join(strings.Fields(strings.ReplaceAll(string(input), "-", " ")), ""))
	var keys [][]byte
	if len(letters) == 64 && strings.Trim(letters, modhex) == "" {
		keys = append(keys, []byte(grouped([]byte(letters))))
	}
	line := bytes.TrimRight(input, "\r\n")
	keys = append(keys, input, line, slices.Concat(line, []byte("\n")))
	return slices.CompactFunc(keys, bytes.Equal)
}

var errLocked = errors.New("the volume is locked")

// checked makes sure that a derived key opens the volume: the salt or its key slot may have been changed.
func (v *Volume) checked(name string, derived func(volumeKey, salt []byte) []byte) ([]byte, error) {
	if v.key == nil {
		return nil, errLocked
	}
	key := derived(v.key, v.token.Salt)
	if _, err := v.Unlock(key); err != nil {
		return nil, fmt.Errorf("the %s does not open STATE: %w; replace it with 'sudo nodectl state rotate-keys'", name, err)
	}
	return key, nil
}

// ShowRecoveryKey passes a generated recovery key to show, and then records that it was shown.
func (v *Volume) ShowRecoveryKey(show func(key string) error) error {
	if v.token.Recovery == Given {
		return errors.New("the recovery key is the key_file of the node's config; 'sudo nodectl state rotate-keys' replaces it with a generated one")
	}
	key, err := v.checked("recovery key", recoveryKeyBytes)
	if err != nil {
		return err
	}
	if err := show(string(key)); err != nil {
		return err
	}
	return v.change(func(t *token) { t.Recovery = Shown })
}

func sealAll(key []byte, policies []tpm.Policy) (seals []tpm.Sealed, err error) {
	for _, p := range policies {
		s, err := tpm.Seal(key, p)
		if err != nil {
			return nil, err
		}
		seals = append(seals, s)
	}
	return seals, nil
}

// Reseal makes these policies the only ones that unlock the volume.
func (v *Volume) Reseal(policies ...tpm.Policy) error {
	key, err := v.checked("node key", nodeKey)
	if err != nil {
		return err
	}
	seals, err := sealAll(key, policies)
	if err != nil {
		return err
	}
	return v.change(func(t *token) {
		t.Seals, t.Proofs = seals, nil
		for _, p := range policies {
			t.vouchFor(v.key, p.Key)
		}
	})
}

// Offer adds a seal that the cluster has made, in place of an earlier offer. Nobody can test it
// before the next boot, so the main seal stays until Settle.
func (v *Volume) Offer(s tpm.Sealed) error {
	return v.change(func(t *token) {
		kept := t.Seals
		if len(kept) > 0 {
			kept = withState(kept, kept[0].Policy)
		}
		t.Seals = append(kept, s)
	})
}

// withState returns the seals for the TPM and the PCRs of a policy, whatever their policy keys.
func withState(seals []tpm.Sealed, p tpm.Policy) []tpm.Sealed {
	return slices.DeleteFunc(slices.Clone(seals), func(s tpm.Sealed) bool {
		s.Policy.Key = nil
		return len(s.Policy.Changes(p)) > 0
	})
}

// Rotate replaces the node key and the recovery key. It passes the new recovery key to show
// BEFORE the old one stops working. Keys that cryptsetup has added stay.
func (v *Volume) Rotate(p tpm.Policy, show func(key string) error) error {
	return v.rotate(p, nil, show)
}

// SetRecoveryKey is Rotate with a recovery key of the owner's choice.
func (v *Volume) SetRecoveryKey(p tpm.Policy, key []byte) error {
	if len(key) == 0 {
		return errors.New("the recovery key is empty")
	}
	return v.rotate(p, key, nil)
}

func (v *Volume) rotate(p tpm.Policy, given []byte, show func(string) error) error {
	if v.key == nil {
		return errLocked
	}
	e, err := v.header.Edit(v.key)
	if err != nil {
		return err
	}
	next := v.token
	if err := next.addKeys(e, p, given); err != nil {
		return err
	}
	for _, number := range v.token.Keyslots {
		if !slices.Contains(next.Keyslots, number) {
			e.RemoveKey(number)
		}
	}
	if given == nil {
		if err := show(recoveryKey(v.key, next.Salt)); err != nil {
			return err
		}
		next.Recovery = Shown
	}
	return v.update(e, next)
}

// addKeys makes a new node key and a new recovery key, unless that is given.
func (t *token) addKeys(e *luks.Edit, p tpm.Policy, given []byte) error {
	t.Salt = []byte(rand.Text())
	node, recovery := nodeKey(e.VolumeKey(), t.Salt), given
	t.Recovery = Given
	if given == nil {
		recovery, t.Recovery = []byte(recoveryKey(e.VolumeKey(), t.Salt)), Unseen
	}
	nodeSlot, err := e.AddKey(node, true)
	if err != nil {
		return err
	}
	recoverySlot, err := e.AddKey(recovery, given == nil)
	if err != nil {
		return err
	}
	t.Keyslots, t.Ticket = []string{nodeSlot, recoverySlot}, ticket(node)
	t.Seals, err = sealAll(node, []tpm.Policy{p})
	if err != nil {
		return err
	}
	t.Proofs = nil
	t.vouchFor(e.VolumeKey(), p.Key)
	if given != nil {
		return nil
	}
	return t.addKeyFile(e)
}

// addKeyFile adds a generated recovery key as it is saved, with a newline: cryptsetup takes all of
// a --key-file, but strips the newline from a key that is typed.
func (t *token) addKeyFile(e *luks.Edit) error {
	slot, err := e.AddKey([]byte(recoveryKey(e.VolumeKey(), t.Salt)+"\n"), true)
	t.Keyslots = append(slices.Clone(t.Keyslots), slot)
	return err
}

func recoveryKeyBytes(volumeKey, salt []byte) []byte { return []byte(recoveryKey(volumeKey, salt)) }

func ticket(nodeKey []byte) string { return hex.EncodeToString(derive(nodeKey, "ticket", nil)) }

// Deposit returns the deposit of a node that runs under a policy.
func (v *Volume) Deposit(p tpm.Policy) (Deposit, error) {
	key, err := v.checked("node key", nodeKey)
	return Deposit{Key: key, Ticket: ticket(key), Policy: p}, err
}
