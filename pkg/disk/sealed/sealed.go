//go:build !client

// Package sealed is the format of an encrypted STATE: a LUKS2 volume with three key slots and one
// token. The node key is sealed to the TPM; the recovery key is for a person. Each change is one
// atomic update of the header. See docs/adr/0061-encrypted-state.md.
//
// Whoever holds the disk can rewrite the token, so NOTHING in it is trusted: a key is only ever
// sealed to a policy that the caller gives. The package knows no paths and no device mapper.
package sealed

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk/dm"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/luks"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
)

const (
	tokenType   = "corebox-state"
	tokenFormat = 1
	// keyMemory is what a key slot may take: cryptsetup's default limit for those that it adds.
	keyMemory = 1 << 30
)

// A token is stored in clear. A later release may add members without a new format.
type token struct {
	Type     string   `json:"type"`
	Keyslots []string `json:"keyslots"` // of the node key, the recovery key, and a generated one as a line
	Format   int      `json:"format"`
	// Unused says that the volume holds nothing yet, so that the next boot makes it again.
	Unused bool `json:"unused,omitempty"`

	Salt     []byte       `json:"salt"` // derives the keys from the volume key
	Seals    []tpm.Sealed `json:"seals"`
	Recovery Recovery     `json:"recovery"`
	Ticket   string       `json:"ticket"` // see Deposit
	Access   Access       `json:"access,omitzero"`
	// Proofs show which policy keys of the seals the owner has chosen. See policyKeys.
	Proofs [][]byte `json:"proofs,omitempty"`
	// AnnouncedIn is PCR 7 of the boot that has made the last announcement.
	AnnouncedIn []byte `json:"announcedIn,omitempty"`
}

// Recovery says who knows the recovery key.
type Recovery string

// The states of a recovery key.
const (
	Unseen Recovery = "unseen" // it was generated, and nobody has asked for it
	Shown  Recovery = "shown"
	Given  Recovery = "given" // the owner chose it, and the node cannot show it
)

// Access is what makes a locked node reachable. It is stored in CLEAR.
type Access struct {
	MachineID string            `json:"machineID,omitempty"` // DHCP leases depend on it
	Keys      string            `json:"keys,omitempty"`      // the administrators' authorized_keys
	Network   map[string]string `json:"network,omitempty"`   // files below /etc/systemd/network
	NoRescue  bool              `json:"noRescue,omitempty"`
	Cluster   Cluster           `json:"cluster,omitzero"`
}

// A Cluster is where a locked node asks for approval.
type Cluster struct {
	Node  string   `json:"node"`
	CAs   string   `json:"cas"`   // PEM
	Peers []string `json:"peers"` // HOST:PORT of the other replicas
}

// A Volume is an encrypted STATE. The caller keeps others from changing it meanwhile.
type Volume struct {
	disk   ext4.Disk
	size   int64
	header *luks.Header
	token  token
	key    []byte // the volume key; nil while locked
}

// Open reads the header of a partition of size bytes.
func Open(d ext4.Disk, size int64) (*Volume, error) {
	contents, err := handover.Examine(d)
	if err != nil {
		return nil, err
	}
	if !contents.Encrypted {
		return nil, errors.New("the partition is not encrypted, or was given up")
	}
	v := &Volume{disk: d, size: size}
	return v, v.read()
}

func (v *Volume) read() error {
	header, err := luks.Read(v.disk)
	if err != nil {
		return err
	}
	var t token
	text := header.Token(tokenType)
	if text == nil {
		return errors.New("the LUKS header has no token of the type " + tokenType)
	}
	if err := json.Unmarshal(text, &t); err != nil {
		return fmt.Errorf("the token in the LUKS header is damaged: %w", err)
	}
	if t.Format != tokenFormat {
		return fmt.Errorf("the token in the LUKS header has format %d, which this release does not support", t.Format)
	}
	v.header, v.token = header, t
	return nil
}

// Unused reports whether the volume was made and never taken into use.
func (v *Volume) Unused() bool { return v.token.Unused }

// Discards reports whether the volume passes discards to the disk.
func (v *Volume) Discards() bool { return v.header.Discards() }

// Recovery returns the state of the recovery key.
func (v *Volume) Recovery() Recovery { return v.token.Recovery }

// Access returns what SetAccess has stored, or what somebody else has put in its place.
func (v *Volume) Access() Access { return v.token.Access }

// Ticket returns Deposit.Ticket.
func (v *Volume) Ticket() string { return v.token.Ticket }

// Policies returns those that the node key claims to be sealed to. The first is the main one.
func (v *Volume) Policies() []tpm.Policy {
	return lists.Map(v.token.Seals, func(s tpm.Sealed) tpm.Policy { return s.Policy })
}

// Unlock opens the volume with the recovery key, or with any key that cryptsetup has added.
func (v *Volume) Unlock(key []byte) (dm.Crypt, error) {
	mapping, err := v.header.Unlock(io.NewSectionReader(v.disk, 0, v.size), key, keyMemory)
	if err != nil {
		return dm.Crypt{}, err
	}
	if err := v.checkLayout(mapping); err != nil {
		return dm.Crypt{}, err
	}
	v.key, mapping.Name = mapping.Key, handover.Name
	return mapping, nil
}

// checkLayout accepts only the values that create writes. Nothing authenticates the header, and
// with others the key would decrypt a part of STATE, such as a file, as if it were the whole.
func (v *Volume) checkLayout(c dm.Crypt) error {
	const largestSector = 4096
	rest := v.size - luks.DataOffset - c.Size
	ownSectors := slices.Contains(c.Options, "sector_size:4096") || slices.Contains(c.Options, "sector_size:512")
	if c.Offset != luks.DataOffset || c.IVOffset != 0 || rest >= largestSector || !ownSectors {
		return errors.New("the LUKS header was modified: the offset, size, sector size or IV tweak of its data is not that of STATE")
	}
	return nil
}

// UseKey takes the volume key of a volume that is open.
func (v *Volume) UseKey(volumeKey []byte) error {
	if _, err := v.header.Edit(volumeKey); err != nil {
		return err
	}
	v.key = volumeKey
	return nil
}

// Unseal opens the volume with the TPM. Its error says what has changed since the key was sealed.
// It writes nothing.
func (v *Volume) Unseal(t tpm.TPM, b tpm.Boot) (dm.Crypt, error) {
	failure := errors.New("the LUKS header has no sealed key")
	pcr, err := t.ReadPCR(tpm.SecureBootPCR)
	if err != nil {
		return dm.Crypt{}, err
	}
	for _, s := range slices.Backward(v.token.Seals) { // the error is that of the first
		if !mayUnseal(s, pcr, b) {
			continue
		}
		key, err := t.Unseal(s, b.Signatures)
		if err != nil {
			failure = err
			continue
		}
		mapping, err := v.Unlock(key)
		if err == nil {
			return mapping, nil
		}
		failure = fmt.Errorf("cannot use the unsealed key: %w", err)
	}
	now, err := t.Policy(b)
	if err != nil || len(v.token.Seals) == 0 {
		return dm.Crypt{}, failure
	}
	if changes := v.token.Seals[0].Policy.Changes(now); len(changes) > 0 {
		return dm.Crypt{}, errors.New(strings.Join(changes, "; "))
	}
	return dm.Crypt{}, failure
}

// update stores a changed token, together with the other changes of an edit if there is one.
func (v *Volume) update(e *luks.Edit, t token) (err error) {
	if e == nil {
		e, err = v.header.Edit(nil)
		if err != nil {
			return err
		}
	}
	text, err := json.Marshal(t)
	if err != nil {
		return err
	}
	if err := e.SetToken(tokenType, text); err != nil {
		return err
	}
	if err := e.Commit(v.disk); err != nil {
		return fmt.Errorf("cannot write the LUKS header: %w", err)
	}
	return v.read()
}

// change stores the token if edit changes it.
func (v *Volume) change(edit func(*token)) error {
	next := v.token
	edit(&next)
	before, _ := json.Marshal(v.token) // update reports an error
	after, _ := json.Marshal(next)
	if slices.Equal(before, after) {
		return v.header.Repair(v.disk)
	}
	return v.update(nil, next)
}

// Use ends the time in which a boot may make the volume again.
func (v *Volume) Use() error { return v.change(func(t *token) { t.Unused = false }) }

// SetAccess stores what a locked boot needs.
func (v *Volume) SetAccess(a Access) error { return v.change(func(t *token) { t.Access = a }) }

func derive(key []byte, purpose string, salt []byte) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write(slices.Concat([]byte(purpose), []byte{0}, salt))
	return mac.Sum(nil)
}

func nodeKey(volumeKey, salt []byte) []byte {
	return hex.AppendEncode(nil, derive(volumeKey, "node key", salt))
}
