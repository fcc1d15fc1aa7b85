//go:build !client

// Package handover is what init shares with the programs that manage an encrypted STATE: files
// in /run, and marks at the start of the partition. init cannot link JSON or the TPM's library,
// so it leaves the rest to `nodectl open-state` of the verified root.
package handover

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/corebox-os/corebox/pkg/disk/ext4"
)

// What init and nodectl leave in /run.
const (
	// PartitionLink is a symlink to STATE's partition. It exists only if that is encrypted.
	PartitionLink = "/run/corebox/state-encrypted"
	// UnlockedFile exists if the TPM has opened STATE. NOTHING unsigned may then admit anybody.
	UnlockedFile = "/run/corebox/state-unlocked"
	// NewFile exists beside it if this boot has made the volume, which therefore has no secret yet.
	NewFile = "/run/corebox/state-new"
	// LockedFile exists if the TPM has refused to open STATE. It has the reason.
	LockedFile = "/run/corebox/state-locked"
	// FailedFile says why this boot could not encrypt STATE, and has made a plain one.
	FailedFile = "/run/corebox/state-not-encrypted"
	// AccessDir has, in the layout of a STATE, what the header offers to a locked node.
	AccessDir = "/run/corebox/state-access"
	// AccessEtc, below AccessDir, stands for /etc.
	AccessEtc = "lib/corebox/overlay/current/upper"

	// UnsavedFile exists until somebody has saved the recovery key. Every console shows it.
	UnsavedFile = "/run/issue.d/40-recovery-key.issue"
	// DepositFile has the sealed.Deposit that noded leaves with the cluster. Only root may read it.
	DepositFile = "/run/corebox/state-deposit.json"

	// PolicyKeyFile is the boot image's .pcrpkey, where systemd's own initramfs puts it.
	PolicyKeyFile = "/run/systemd/tpm2-pcr-public-key.pem"
)

// Where the boot image's stub puts its sections in the initramfs.
const (
	ImagePolicyKey  = "/.extra/tpm2-pcr-public-key.pem"
	ImageSignatures = "/.extra/tpm2-pcr-signature.json"
)

const (
	// SystemCredentials is where systemd has the credentials that the host was started with.
	SystemCredentials = "/run/credentials/@system"
	// SavedCredentials, below STATE, has those of the boot that made the volume.
	SavedCredentials = "lib/corebox/encryption/credentials"
)

// HeaderSize is the size of each copy of the volume's LUKS2 header.
const HeaderSize = 256 << 10

// A request begins with ext4's claim, so that a release without encryption takes it for an empty STATE.
const (
	requestText = ext4.ClaimText + ", encrypted"
	discardText = requestText + ", with discards"
	markSize    = 512
)

// Contents is what the start of STATE's partition says.
type Contents struct {
	Encrypted bool // it is a LUKS volume
	Requested bool // it is empty, and is to become one
	Discard   bool // the requested volume passes discards on
}

// Examine reads the start of a partition.
func Examine(r io.ReaderAt) (Contents, error) {
	first, second := make([]byte, markSize), make([]byte, markSize)
	if _, err := r.ReadAt(first, 0); err != nil {
		return Contents{}, err
	}
	if bytes.HasPrefix(first, []byte(ext4.ClaimText)) {
		return Contents{Requested: bytes.HasPrefix(first, []byte(requestText)), Discard: bytes.HasPrefix(first, []byte(discardText))}, nil
	}
	if _, err := r.ReadAt(second, HeaderSize); err != nil {
		return Contents{}, err
	}
	return Contents{Encrypted: bytes.HasPrefix(first, []byte("LUKS\xba\xbe")) || bytes.HasPrefix(second, []byte("SKUL\xba\xbe"))}, nil
}

// Request GIVES UP what a partition holds, and has the next boot make an encrypted STATE on it.
// A file system on it may still be mounted.
func Request(d ext4.Disk, discard bool) error {
	mark := make([]byte, markSize)
	copy(mark, requestText)
	if discard {
		copy(mark, discardText)
	}
	if _, err := d.WriteAt(mark, 0); err != nil {
		return err
	}
	return d.Sync()
}

// Latch extends PCR 15 in every bank. The TPM then unseals no key of a STATE until its next reset.
func Latch(tpm io.ReadWriter) error {
	const event = "corebox: leaving the initramfs"
	const withSessions, pcrEvent, passwordSession, passwordSize, pcr = 0x8002, 0x13c, 0x40000009, 9, 15
	// TPM 2.0 Library, part 3, TPM2_PCR_Event.
	command := struct {
		Tag                         uint16
		Size, Code, PCR             uint32
		AuthorizationSize, Session  uint32
		NonceSize                   uint16
		Attributes                  uint8
		PasswordSize, EventDataSize uint16
	}{Tag: withSessions, Code: pcrEvent, PCR: pcr, AuthorizationSize: passwordSize, Session: passwordSession, EventDataSize: uint16(len(event))}
	command.Size = uint32(binary.Size(command) + len(event))
	encoded, err := binary.Append(nil, binary.BigEndian, command)
	if err != nil {
		return err
	}
	if _, err := tpm.Write(append(encoded, event...)); err != nil {
		return err
	}
	const codeAt, headerSize = 6, 10
	response := make([]byte, 4096)
	n, err := tpm.Read(response)
	if n < headerSize {
		return errors.Join(errors.New("the TPM does not respond"), err)
	}
	if code := binary.BigEndian.Uint32(response[codeAt:]); code != 0 {
		return fmt.Errorf("the TPM responds with the code %#x", code)
	}
	return nil
}
