// Package luks reads and writes LUKS2 volumes, after the "LUKS2 On-Disk Format Specification".
// It knows cryptsetup's default cipher, aes-xts-plain64, with PBKDF2 and Argon2 key slots.
// It does not decide what may be overwritten, store keys or talk to the kernel: Unlock returns
// what package dm needs. Provisioning uses it for data disks, and package sealed for STATE.
package luks

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"slices"
)

const (
	primaryMagic   = "LUKS\xba\xbe"
	secondaryMagic = "SKUL\xba\xbe"

	// A copy of the header is a binary part followed by JSON. Its size is a power of two.
	binarySize    = 4 << 10
	minHeaderSize = 16 << 10
	maxHeaderSize = 4 << 20
	// sectorSize is what a disk writes whole. The fields of the binary part fill one sector.
	sectorSize = 512
)

// ErrNone says that a device has no signature of LUKS. After any other error of Read, it may
// hold a volume.
var ErrNone = errors.New("no LUKS header")

// binaryHeader is struct luks2_hdr_disk, in big-endian order.
type binaryHeader struct {
	Magic     [6]byte
	Version   uint16
	Size      uint64 // with the JSON
	Sequence  uint64 // grows with each update
	Label     [48]byte
	Algorithm [32]byte // of Checksum
	Salt      [64]byte
	UUID      [40]byte
	Subsystem [48]byte
	Offset    uint64 // of this copy
	_         [184]byte
	Checksum  [64]byte
}

// A Header is the newer intact one of a volume's two copies.
type Header struct {
	UUID, Label string

	fields   binaryHeader
	jsonArea []byte
	metadata metadata
	single   bool // the other copy is damaged or older
}

// A Device is a block device or an image of one.
type Device interface {
	io.WriterAt
	Sync() error
}

// Read returns the header of a device. One intact copy is enough.
func Read(r io.ReaderAt) (*Header, error) {
	primary, primaryErr := readCopy(r, 0)
	secondary, secondaryErr := findSecondary(r)
	switch {
	case primary != nil && secondary != nil:
		newer := primary
		if secondary.fields.Sequence > primary.fields.Sequence {
			newer = secondary
		}
		newer.single = primary.fields.Sequence != secondary.fields.Sequence
		return newer, nil
	case primary != nil:
		return primary, nil
	case secondary != nil:
		return secondary, nil
	case errors.Is(primaryErr, ErrNone):
		return nil, secondaryErr
	}
	return nil, primaryErr
}

// findSecondary tries each size of a header, because the primary copy may be lost.
func findSecondary(r io.ReaderAt) (*Header, error) {
	problem := ErrNone
	for offset := uint64(minHeaderSize); offset <= maxHeaderSize; offset *= 2 {
		h, err := readCopy(r, offset)
		if err == nil {
			return h, nil
		}
		if !errors.Is(err, ErrNone) {
			problem = err
		}
	}
	return nil, problem
}

func magicAt(offset uint64) [6]byte {
	if offset == 0 {
		return [6]byte([]byte(primaryMagic))
	}
	return [6]byte([]byte(secondaryMagic))
}

func readCopy(r io.ReaderAt, offset uint64) (*Header, error) {
	h := &Header{single: true}
	f := &h.fields
	err := binary.Read(io.NewSectionReader(r, int64(offset), sectorSize), binary.BigEndian, f)
	beyondEnd := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	validSize := f.Size >= minHeaderSize && f.Size <= maxHeaderSize && bits.OnesCount64(f.Size) == 1
	validOffset := f.Offset == offset && slices.Contains([]uint64{0, f.Size}, offset)
	switch {
	case err != nil && !beyondEnd:
		return nil, fmt.Errorf("cannot read the LUKS header: %w", err)
	case f.Magic != magicAt(offset):
		return nil, ErrNone
	case f.Version == 1:
		return nil, errors.New("the volume is LUKS1; convert it with 'cryptsetup convert --type luks2'")
	case f.Version != 2 || !validSize || !validOffset:
		return nil, errors.New("the LUKS header is damaged: its version, size or offset is invalid")
	}
	block := make([]byte, f.Size)
	if _, err := io.ReadFull(io.NewSectionReader(r, int64(offset), int64(f.Size)), block); err != nil {
		return nil, fmt.Errorf("cannot read the LUKS header: %w", err)
	}
	sum, err := checksum(block, text(f.Algorithm[:]))
	if err != nil {
		return nil, fmt.Errorf("the LUKS header is damaged: %w", err)
	}
	if !bytes.HasPrefix(f.Checksum[:], sum) {
		return nil, errors.New("the LUKS header is damaged: its checksum is wrong")
	}
	h.UUID, h.Label, h.jsonArea = text(f.UUID[:]), text(f.Label[:]), block[binarySize:]
	if err := json.Unmarshal([]byte(text(h.jsonArea)), &h.metadata); err != nil {
		return nil, fmt.Errorf("the LUKS header is damaged: %w", err)
	}
	return h, nil
}

// text returns a string that ends at the first zero byte.
func text(field []byte) string {
	before, _, _ := bytes.Cut(field, []byte{0})
	return string(before)
}

// checksum hashes a copy of the header as if its checksum field were zero.
func checksum(block []byte, algorithm string) ([]byte, error) {
	const fieldSize = len(binaryHeader{}.Checksum)
	newHash, err := hashNamed(algorithm)
	if err != nil {
		return nil, err
	}
	h := newHash()
	h.Write(block[:sectorSize-fieldSize])
	h.Write(make([]byte, fieldSize))
	h.Write(block[sectorSize:])
	return h.Sum(nil), nil
}

// writeCopy writes the sector with the signature LAST, so that a power cut never leaves a
// signature on a new copy that cannot be read.
func (h *Header) writeCopy(d Device, offset uint64) error {
	f := h.fields
	f.Magic, f.Offset, f.Salt = magicAt(offset), offset, [64]byte(random(len(f.Salt)))
	block := append(make([]byte, binarySize), h.jsonArea...)
	if _, err := binary.Encode(block, binary.BigEndian, f); err != nil {
		return err
	}
	sum, err := checksum(block, text(f.Algorithm[:]))
	if err != nil {
		return err
	}
	f.Checksum = [64]byte{}
	copy(f.Checksum[:], sum)
	if _, err := binary.Encode(block, binary.BigEndian, f); err != nil {
		return err
	}
	if err := writeSynced(d, block[sectorSize:], int64(offset)+sectorSize); err != nil {
		return err
	}
	return writeSynced(d, block[:sectorSize], int64(offset))
}

// Repair restores a copy that is damaged or outdated from the other, as cryptsetup does.
func (h *Header) Repair(d Device) error {
	if !h.single {
		return nil
	}
	other := h.fields.Size - h.fields.Offset
	if err := h.writeCopy(d, other); err != nil {
		return fmt.Errorf("cannot repair the LUKS header: %w", err)
	}
	h.single = false
	return nil
}

func writeSynced(d Device, data []byte, offset int64) error {
	if _, err := d.WriteAt(data, offset); err != nil {
		return err
	}
	return d.Sync()
}

func random(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.Read(b) // never fails
	return b
}
