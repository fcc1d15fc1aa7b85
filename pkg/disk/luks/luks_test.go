package luks

import (
	"bytes"
	"encoding/hex"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	testUUID = "6f3a9c1e-2b4d-4e5f-8a70-1c2d3e4f5a6b"
	testKey  = "correct horse\n"
)

func refused(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

// An image is a device in memory. It calls beforeWrite, if set, with each write.
type image struct {
	data        []byte
	unsynced    int
	beforeWrite func(p []byte, offset int64)
}

func (m *image) WriteAt(p []byte, offset int64) (int, error) {
	if m.beforeWrite != nil {
		m.beforeWrite(p, offset)
	}
	m.unsynced++
	return copy(m.data[offset:], p), nil
}

func (m *image) Sync() error {
	m.unsynced = 0
	return nil
}

func section(data []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
}

func quickOptions() Options { return Options{UUID: testUUID, SectorSize: 512, RandomKey: true} }

func formatted(t testing.TB, o Options) *image {
	m := &image{data: make([]byte, MinSize)}
	require.NoError(t, Format(m, MinSize, []byte(testKey), o))
	return m
}

func unlock(data []byte, key string) error {
	h, err := Read(section(data))
	if err != nil {
		return err
	}
	_, err = h.Unlock(section(data), []byte(key), 128<<20)
	return err
}

// TestPowerCutInFormat cuts each write short, with a random part of its first sectors on the disk.
func TestPowerCutInFormat(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	m := &image{data: make([]byte, MinSize)}
	torn := &image{data: make([]byte, MinSize)}
	var blank, usable int
	m.beforeWrite = func(p []byte, offset int64) {
		if m.unsynced > 0 {
			t.Errorf("the write at %d may overtake the one before it", offset)
		}
		for range 4 {
			copy(torn.data, m.data)
			for at := 0; at < min(len(p), 1<<20); at += sectorSize {
				if random.IntN(2) == 0 {
					copy(torn.data[offset+int64(at):], p[at:at+sectorSize])
				}
			}
			h, err := Read(section(torn.data))
			if errors.Is(err, ErrNone) {
				blank++
				continue
			}
			require.NoError(t, err)
			require.NoError(t, h.Repair(torn))
			clear(torn.data[:sectorSize]) // the second copy has to be there now
			require.NoError(t, unlock(torn.data, testKey))
			usable++
		}
	}
	require.NoError(t, Format(m, MinSize, []byte(testKey), quickOptions()))
	if blank == 0 || usable == 0 || m.unsynced > 0 {
		t.Errorf("%d cuts left no volume and %d a usable one; %d writes are not synced", blank, usable, m.unsynced)
	}
}

func TestDamagedHeaders(t *testing.T) {
	for _, damaged := range []int{0, minHeaderSize} {
		m := formatted(t, quickOptions())
		other := minHeaderSize - damaged
		m.data[damaged+binarySize+9] ^= 1
		h, err := Read(section(m.data))
		require.NoError(t, err)
		require.NoError(t, h.Repair(m))
		m.data[other+binarySize+9] ^= 1
		require.NoError(t, unlock(m.data, testKey))
		m.data[damaged+binarySize+9] ^= 1
		refused(t, unlock(m.data, testKey), "checksum is wrong")
		clear(m.data[damaged:][:sectorSize]) // one signature is left, so the device is not blank
		refused(t, unlock(m.data, testKey), "checksum is wrong")
	}
}

func TestNewerCopyWins(t *testing.T) {
	for _, offset := range []uint64{0, minHeaderSize} {
		m := formatted(t, quickOptions())
		h, err := Read(section(m.data))
		require.NoError(t, err)
		h.fields.Sequence++
		copy(h.fields.Label[:], "newer")
		require.NoError(t, h.writeCopy(m, offset))
		h, err = Read(section(m.data))
		require.NoError(t, err)
		if h.Label != "newer" || !h.single {
			t.Errorf("with the newer copy at %d: label %q, single %t", offset, h.Label, h.single)
		}
	}
}

// rewrite gives a volume other JSON, with valid checksums.
func rewrite(t testing.TB, m *image, h Header, metadata string) {
	h.jsonArea = make([]byte, minHeaderSize-binarySize)
	copy(h.jsonArea, metadata)
	require.NoError(t, h.writeCopy(m, 0))
	require.NoError(t, h.writeCopy(m, minHeaderSize))
}

func TestRefusedMetadata(t *testing.T) {
	m := formatted(t, quickOptions())
	h, err := Read(section(m.data))
	require.NoError(t, err)
	const slotKDF = `"kdf":{"type":"pbkdf2"`
	for _, c := range []struct{ old, new, want string }{
		{`"encryption":"aes-xts-plain64","sector_size"`, `"encryption":"cipher_null-ecb","sector_size"`, "the cipher"},
		{`"encryption":"aes-xts-plain64","key_size"`, `"encryption":"cipher_null-ecb","key_size"`, "the cipher"},
		{`"sector_size":512`, `"sector_size":0`, "sectors of 0 bytes"},
		{`"sector_size":512`, `"sector_size":512,"integrity":{"type":"hmac(sha256)"}`, "dm-integrity"},
		{`"offset":"16777216"`, `"offset":"0"`, "detached header"},
		{`"size":"dynamic"`, `"size":"4194304"`, "too small"},
		{`"config":{`, `"config":{"requirements":{"mandatory":["online-reencrypt-v2"]},`, "let cryptsetup finish"},
		{`"stripes":4000`, `"stripes":4000000000`, "its type"},
		{`"key_size":64,"af"`, `"key_size":-1,"af"`, "its key size"},
		{`"key_size":64,"af"`, `"key_size":64,"priority":0,"af"`, "opens none"},
		{`"iterations":1000`, `"iterations":4000000000`, "iterations"},
		{slotKDF, `"kdf":{"type":"argon2id","time":4,"memory":1048576,"cpus":4`, "needs 1024 MiB of memory, and may use 128"},
		{slotKDF, `"kdf":{"type":"argon2id","time":4000000000,"memory":1024,"cpus":4`, "takes too long"},
		{slotKDF, `"kdf":{"type":"argon2id","time":4,"memory":1024,"cpus":0`, "invalid"},
		{`"digest":"`, `"digest":"","x":"`, "digest is invalid"},
		{`"digest":"`, `"digest":"` + strings.Repeat("A", 88) + `","x":"`, "digest is invalid"},
		{`"digests":{"0":{"type":"pbkdf2"`, `"digests":{"0":{"type":"other"`, "digest is invalid"},
		{`"keyslots":["0"]`, `"keyslots":["1"]`, "opens none"},
		{`"segments":["0"]`, `"segments":["1"]`, "opens none"},
		{`"segments":{`, `"segments":{"1":{},`, "2 segments"},
		{`"type":"crypt"`, `"type":"linear"`, "the cipher"},
		{`"offset":"16777216"`, `"offset":"16776704"`, "invalid offset"},
		{`"offset":"16777216"`, `"offset":"16777217"`, "invalid offset"},
		{`"offset":"16777216"`, `"offset":"-9223372036854775808"`, "invalid offset"},
		{`"keyslots_size":"`, `"keyslots_size":"-`, "invalid offset"},
		{`"size":"dynamic"`, `"size":"0"`, "too small"},
		{`"size":"dynamic"`, `"size":"513"`, "size of the data is invalid"},
		{`"size":"dynamic"`, `"size":"all"`, "size of the data is invalid"},
		{`"type":"luks2"`, `"type":"reencrypt"`, "its type"},
		{`"type":"raw"`, `"type":"none"`, "its type"},
		{`"type":"luks1"`, `"type":"other"`, "its type"},
		{`"key_size":64}`, `"key_size":16}`, "its key size"},
		{`"offset":"32768"`, `"offset":"-32768"`, "its area is invalid"},
		{`"size":"258048"`, `"size":"4096"`, "its area is invalid"},
		{`"iterations":1000`, `"iterations":0`, "iterations"},
		{slotKDF, `"kdf":{"type":"argon2id","time":0,"memory":1024,"cpus":4`, "invalid"},
		{slotKDF, `"kdf":{"type":"argon2id","time":4,"memory":31,"cpus":4`, "invalid"},
	} {
		rewrite(t, m, *h, strings.Replace(text(h.jsonArea), c.old, c.new, 1))
		refused(t, unlock(m.data, testKey), c.want)
	}
	huge := kdf{Type: "argon2id", Passes: 1, MemoryKiB: 4<<20 + 1, Lanes: 4}
	_, err = huge.derive(nil, 64, 1<<40)
	refused(t, err, "may use 4096")
}

func TestRefusedBinaryHeaders(t *testing.T) {
	const version, size, label, offset, invalid = 6, 8, 24, 256, "version, size or offset is invalid"
	valid := formatted(t, quickOptions()).data[:minHeaderSize]
	for _, c := range []struct {
		at          int
		bytes, want string
	}{
		{version, "\x00\x01", "LUKS1"},
		{version, "\x00\x03", invalid},
		{size + 6, "\x20", invalid},
		{size + 6, "\x60", invalid},
		{size + 5, "\x80\x00", invalid},
		{offset + 6, "\x40", invalid},
		{label, "x", "checksum is wrong"},
	} {
		data := slices.Clone(valid)
		copy(data[c.at:], c.bytes)
		_, err := Read(section(data))
		refused(t, err, c.want)
	}
}

type failingDevice struct{}

func (failingDevice) ReadAt([]byte, int64) (int, error) { return 0, errors.New("I/O error") }

// Callers may format a device for which Read returns ErrNone.
func TestOnlyAReadableDeviceHasNoHeader(t *testing.T) {
	_, err := Read(failingDevice{})
	refused(t, err, "I/O error")
	for _, size := range []int{0, sectorSize / 2, minHeaderSize} {
		if _, err := Read(section(make([]byte, size))); !errors.Is(err, ErrNone) {
			t.Errorf("%d zeros: %v", size, err)
		}
	}
}

// The values are those of the reference implementation.
func TestArgon2Variants(t *testing.T) {
	for variant, want := range map[string]string{
		"argon2i":  "b9c401d1844a67d50eae3967dc28870b22e508092e861a37",
		"argon2id": "655ad15eac652dc59f7170a7332bf49b8469be1fdb9c28bb",
	} {
		k := kdf{Type: variant, Salt: []byte("somesalt"), Passes: 1, MemoryKiB: 64, Lanes: 1}
		key, err := k.derive([]byte("password"), len(want)/2, 64<<10)
		if err != nil || hex.EncodeToString(key) != want {
			t.Errorf("%s: got %x, %v", variant, key, err)
		}
	}
}

func TestCheapKeySlotsAreTriedFirst(t *testing.T) {
	slots := map[string]keyslot{
		"0": {KDF: kdf{MemoryKiB: 1 << 20}}, "1": {KDF: kdf{MemoryKiB: 64 << 10}}, "2": {}, "10": {},
		"3": {KDF: kdf{MemoryKiB: 1 << 20}, Priority: new(2)},
	}
	if got := strings.Join(trialOrder(slots), " "); got != "3 2 10 1 0" {
		t.Errorf("the order is %s", got)
	}
}

// FuzzRead gives the parser raw bytes, and JSON behind a valid checksum.
func FuzzRead(f *testing.F) {
	whole := formatted(f, quickOptions())
	valid, err := Read(section(whole.data))
	require.NoError(f, err)
	f.Add(whole.data[:sectorSize], text(valid.jsonArea))
	f.Add([]byte(primaryMagic+"\x00\x01"), `{"segments":{"0":null},"keyslots":{"0":null},"digests":{"0":null}}`)
	f.Add([]byte{}, strings.Replace(text(valid.jsonArea), `"32768"`, `"9223372036854775807"`, 1))
	f.Fuzz(func(t *testing.T, start []byte, metadata string) {
		m := &image{data: slices.Clone(whole.data[:1<<19])}
		rewrite(t, m, *valid, metadata)
		copy(m.data, start)
		h, err := Read(section(m.data))
		if err != nil || isSlow(h) {
			return
		}
		c, err := h.Unlock(io.NewSectionReader(bytes.NewReader(m.data), 0, MinSize), []byte(testKey), 1<<20)
		outside := c.Offset < 2*minHeaderSize || c.Size <= 0 || c.Size > MinSize-c.Offset
		if err == nil && outside {
			t.Errorf("the data has %d bytes from %d on", c.Size, c.Offset)
		}
	})
}

func isSlow(h *Header) bool {
	for _, s := range h.metadata.Keyslots {
		if s.KDF.Iterations > 10000 || s.KDF.Passes > 10 {
			return true
		}
	}
	for _, d := range h.metadata.Digests {
		if d.Iterations > 10000 {
			return true
		}
	}
	return false
}
