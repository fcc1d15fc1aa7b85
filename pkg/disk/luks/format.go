package luks

import (
	"crypto/aes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"

	"golang.org/x/crypto/xts"
)

const (
	// DataOffset is what the headers and key slots of a new volume take, as with cryptsetup.
	DataOffset = 16 << 20
	// MinSize is the size of the smallest device that Format accepts.
	MinSize = DataOffset + 2*blankSize

	blankSize      = 1 << 20 // at each end of the data, where signatures are
	volumeKeySize  = 64      // AES-256 in XTS mode
	saltSize       = 32
	fastIterations = 1000 // the fewest that cryptsetup allows
)

// Options describe a new volume.
type Options struct {
	UUID, Label string
	SectorSize  int // 512 or 4096; it must divide the size of the device
	Discard     bool
	// RandomKey says that the key cannot be guessed, so that a slow derivation adds nothing.
	// Any other key gets Argon2id with 64 MiB.
	RandomKey bool
}

// Format makes a volume with one key slot on a device of size bytes, whatever that holds. The
// first and the last MiB of its data read as zeros; the rest is not overwritten. A power cut
// on a blank device leaves either no signature, or a volume that the key opens.
func Format(d Device, size int64, key []byte, o Options) error {
	switch {
	case size < MinSize:
		return fmt.Errorf("a LUKS volume needs at least %d MiB", MinSize>>20)
	case o.SectorSize != 512 && o.SectorSize != 4096, size%int64(o.SectorSize) != 0:
		return fmt.Errorf("cannot divide the device into sectors of %d bytes", o.SectorSize)
	case len(o.Label) >= len(binaryHeader{}.Label), len(o.UUID) >= len(binaryHeader{}.UUID):
		return errors.New("the label or the UUID is too long")
	}
	volumeKey, slot := random(volumeKeySize), newKeyslot(o.RandomKey)
	material, err := slot.seal(key, volumeKey)
	if err != nil {
		return err
	}
	h, err := newHeader(&slot, volumeKey, minHeaderSize, o)
	if err != nil {
		return err
	}
	front := make([]byte, DataOffset) // erases the key slots of an earlier volume too
	copy(front[slot.Area.Offset:], material)
	if err := writeSynced(d, front, 0); err != nil {
		return err
	}
	if err := blankEnds(d, size-DataOffset, volumeKey, o.SectorSize); err != nil {
		return err
	}
	if err := h.writeCopy(d, 0); err != nil {
		return err
	}
	return h.writeCopy(d, minHeaderSize)
}

func newKeyslot(randomKey bool) keyslot {
	derivation := kdf{Type: "argon2id", Salt: random(saltSize), Passes: 4, MemoryKiB: 64 << 10, Lanes: 4}
	if randomKey {
		derivation = fastKDF()
	}
	const areaSize = (volumeKeySize*stripes + binarySize - 1) &^ (binarySize - 1)
	return keyslot{
		Type: "luks2", KeySize: volumeKeySize, KDF: derivation,
		Splitter: splitter{Type: "luks1", Stripes: stripes, Hash: "sha256"},
		Area:     area{Type: "raw", Offset: 2 * minHeaderSize, Size: areaSize, Encryption: cipherName, KeySize: volumeKeySize},
	}
}

func fastKDF() kdf {
	return kdf{Type: "pbkdf2", Salt: random(saltSize), Hash: "sha256", Iterations: fastIterations}
}

// newHeader returns a header of size bytes with one key slot, or with none if slot is nil.
func newHeader(slot *keyslot, volumeKey []byte, size uint64, o Options) (*Header, error) {
	d := digest{kdf: fastKDF(), Segments: []string{"0"}}
	slots := map[string]keyslot{}
	if slot != nil {
		slots["0"], d.Keyslots = *slot, []string{"0"}
	}
	var err error
	d.Digest, err = d.pbkdf2(volumeKey, sha256.Size)
	if err != nil {
		return nil, err
	}
	m := metadata{
		Keyslots: slots,
		Tokens:   object{},
		Segments: map[string]segment{"0": {Type: "crypt", Offset: DataOffset, Size: "dynamic", Encryption: cipherName, SectorSize: int64(o.SectorSize)}},
		Digests:  map[string]digest{"0": d},
		Config:   settings{JSONSize: int64(size) - binarySize, KeyslotsSize: DataOffset - 2*int64(size)},
	}
	if o.Discard {
		m.Config.Flags = []string{discardFlag}
	}
	encoded, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	h := &Header{fields: binaryHeader{Version: 2, Size: size, Sequence: 1}, jsonArea: make([]byte, m.Config.JSONSize), metadata: m}
	copy(h.jsonArea, encoded)
	copy(h.fields.Algorithm[:], "sha256")
	copy(h.fields.UUID[:], o.UUID)
	copy(h.fields.Label[:], o.Label)
	return h, nil
}

// blankEnds writes encrypted zeros. What was never written decrypts to noise, which might
// pass for the signature of a filesystem.
func blankEnds(d Device, dataSize int64, volumeKey []byte, sector int) error {
	cipher, err := xts.NewCipher(aes.NewCipher, volumeKey)
	if err != nil {
		return err
	}
	for _, offset := range []int64{0, dataSize - blankSize} {
		zeros := make([]byte, blankSize)
		eachSector(cipher.Encrypt, zeros, offset, sector)
		if err := writeSynced(d, zeros, DataOffset+offset); err != nil {
			return err
		}
	}
	return nil
}
