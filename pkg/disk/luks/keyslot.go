package luks

import (
	"cmp"
	"crypto/aes"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"maps"
	"slices"
	"strings"

	"golang.org/x/crypto/xts"

	"github.com/corebox-os/corebox/pkg/disk/dm"
)

const (
	stripes     = 4000 // the only number that the format allows
	maxKeyslots = 32
)

// ErrWrongKey says that every key slot was tried, and that the key opens none.
var ErrWrongKey = errors.New("the key opens none of the volume's key slots")

// A keyslot holds the volume key, spread over stripes and encrypted with a derived key.
type keyslot struct {
	Type     string   `json:"type"`
	KeySize  int      `json:"key_size"`
	Priority *int     `json:"priority,omitempty"` // 0: only on request; 1: the default; 2: first
	Splitter splitter `json:"af"`
	Area     area     `json:"area"`
	KDF      kdf      `json:"kdf"`
}

type splitter struct {
	Type    string `json:"type"`
	Stripes int    `json:"stripes"`
	Hash    string `json:"hash"`
}

type area struct {
	Type       string `json:"type"`
	Offset     int64  `json:"offset,string"`
	Size       int64  `json:"size,string"`
	Encryption string `json:"encryption"`
	KeySize    int    `json:"key_size"`
}

// A digest recognises the volume key of its segments.
type digest struct {
	kdf
	Keyslots []string `json:"keyslots"`
	Segments []string `json:"segments"`
	Digest   []byte   `json:"digest"`
}

func (s keyslot) priority() int {
	if s.Priority == nil {
		return 1
	}
	return *s.Priority
}

// Unlock tries a key on the key slots of the device that the header came from, with at most
// memory bytes for each. It returns the mapping, in which the caller sets Name and Device.
func (h *Header) Unlock(r *io.SectionReader, key []byte, memory int64) (dm.Crypt, error) {
	c, segment, err := h.mapping(r.Size())
	if err != nil {
		return dm.Crypt{}, err
	}
	slots := h.metadata.Keyslots
	if len(slots) > maxKeyslots {
		return dm.Crypt{}, fmt.Errorf("the LUKS header is damaged: it has %d key slots", len(slots))
	}
	problem := ErrWrongKey
	for _, number := range trialOrder(slots) {
		d, bound := h.digestFor(number, segment)
		if !bound || slots[number].priority() == 0 {
			continue
		}
		c.Key, err = slots[number].open(r, key, d, memory)
		if err == nil {
			c.UUID = "CRYPT-LUKS2-" + strings.ReplaceAll(h.UUID, "-", "")
			return c, nil
		}
		if !errors.Is(err, ErrWrongKey) {
			problem = fmt.Errorf("cannot try key slot %.8q: %w", number, err)
		}
	}
	return dm.Crypt{}, problem
}

// trialOrder puts the key slots that need the least memory first. One that cryptsetup has added on
// a larger host may need more than this one has, and must not stand in the way of the others.
func trialOrder(slots map[string]keyslot) []string {
	return slices.SortedFunc(maps.Keys(slots), func(a, b string) int {
		return cmp.Or(
			cmp.Compare(slots[b].priority(), slots[a].priority()),
			cmp.Compare(slots[a].KDF.MemoryKiB, slots[b].KDF.MemoryKiB),
			cmp.Compare(len(a), len(b)), strings.Compare(a, b))
	})
}

func (h *Header) digestFor(slot, segment string) (digest, bool) {
	for _, d := range h.metadata.Digests {
		if slices.Contains(d.Keyslots, slot) && slices.Contains(d.Segments, segment) {
			return d, true
		}
	}
	return digest{}, false
}

// materialSize is the size of the stripes, in whole sectors.
func (s keyslot) materialSize() int { return (s.KeySize*stripes + sectorSize - 1) &^ (sectorSize - 1) }

func (s keyslot) check() error {
	keySizes := []int{32, 48, 64} // two keys of AES
	switch {
	case s.Type != "luks2" || s.Area.Type != "raw" || s.Splitter.Type != "luks1" || s.Splitter.Stripes != stripes:
		return errors.New("not supported: its type")
	case s.Area.Encryption != cipherName:
		return fmt.Errorf("not supported: the cipher %.60q", s.Area.Encryption)
	case !slices.Contains(keySizes, s.KeySize) || !slices.Contains(keySizes, s.Area.KeySize):
		return errors.New("not supported: its key size")
	case s.Area.Offset < 0 || s.Area.Size < int64(s.materialSize()):
		return errors.New("its area is invalid")
	}
	return nil
}

// open returns the volume key.
func (s keyslot) open(r io.ReaderAt, key []byte, d digest, memory int64) ([]byte, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	newHash, err := hashNamed(s.Splitter.Hash)
	if err != nil {
		return nil, err
	}
	material := make([]byte, s.materialSize())
	if _, err := r.ReadAt(material, s.Area.Offset); err != nil {
		return nil, err
	}
	cipher, err := s.cipher(key, memory)
	if err != nil {
		return nil, err
	}
	eachSector(cipher.Decrypt, material, 0, sectorSize)
	volumeKey := make([]byte, s.KeySize)
	last := material[(stripes-1)*s.KeySize:][:s.KeySize]
	subtle.XORBytes(volumeKey, mask(material, s.KeySize, newHash()), last)
	return volumeKey, d.verify(volumeKey)
}

// seal is the reverse of open: it returns what the key slot's area holds.
func (s keyslot) seal(key, volumeKey []byte) ([]byte, error) {
	newHash, err := hashNamed(s.Splitter.Hash)
	if err != nil {
		return nil, err
	}
	cipher, err := s.cipher(key, maxMemory)
	if err != nil {
		return nil, err
	}
	material := random(s.materialSize())
	last := material[(stripes-1)*s.KeySize:][:s.KeySize]
	subtle.XORBytes(last, mask(material, s.KeySize, newHash()), volumeKey)
	eachSector(cipher.Encrypt, material, 0, sectorSize)
	return material, nil
}

func (s keyslot) cipher(key []byte, memory int64) (*xts.Cipher, error) {
	derived, err := s.KDF.derive(key, s.Area.KeySize, memory)
	if err != nil {
		return nil, err
	}
	return xts.NewCipher(aes.NewCipher, derived)
}

func (d digest) verify(volumeKey []byte) error {
	const least, most = 20, 64 // SHA-1 and SHA-512
	if d.Type != "pbkdf2" || len(d.Digest) < least || len(d.Digest) > most {
		return errors.New("its digest is invalid")
	}
	sum, err := d.pbkdf2(volumeKey, len(d.Digest))
	if err != nil {
		return err
	}
	if subtle.ConstantTimeCompare(sum, d.Digest) != 1 {
		return ErrWrongKey
	}
	return nil
}

// mask folds all stripes but the last, which is the key XOR this mask. That is the
// anti-forensic splitter of the LUKS1 specification.
func mask(material []byte, keySize int, h hash.Hash) []byte {
	folded := make([]byte, keySize)
	for stripe := range slices.Chunk(material[:(stripes-1)*keySize], keySize) {
		subtle.XORBytes(folded, folded, stripe)
		var index uint32
		for piece := range slices.Chunk(folded, h.Size()) {
			h.Reset()
			h.Write(binary.BigEndian.AppendUint32(nil, index))
			h.Write(piece)
			copy(piece, h.Sum(nil))
			index++
		}
	}
	return folded
}

// eachSector encrypts or decrypts, in place, data that lies at an offset of its area or
// segment. The IV counts 512 bytes, whatever the size of a sector.
func eachSector(crypt func(to, from []byte, iv uint64), data []byte, offset int64, size int) {
	for sector := range slices.Chunk(data, size) {
		crypt(sector, sector, uint64(offset/sectorSize))
		offset += int64(size)
	}
}
