package luks

import (
	"bytes"
	"crypto/aes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/xts"
)

func TestFormatRefusesBeforeItWrites(t *testing.T) {
	m := &image{beforeWrite: func([]byte, int64) { t.Fatal("the device is written to") }}
	for _, c := range []struct {
		size    int64
		options Options
		want    string
	}{
		{MinSize - 512, Options{SectorSize: 512}, "needs at least"},
		{MinSize, Options{SectorSize: 1024}, "cannot divide"},
		{MinSize + 512, Options{SectorSize: 4096}, "cannot divide"},
		{MinSize, Options{SectorSize: 512, Label: strings.Repeat("x", 48)}, "too long"},
		{MinSize, Options{SectorSize: 512, UUID: strings.Repeat("x", 40)}, "too long"},
	} {
		refused(t, Format(m, c.size, []byte(testKey), c.options), c.want)
	}
}

func TestNewVolumeHasItsOptionsAndBlankEnds(t *testing.T) {
	for _, c := range []struct {
		options Options
		kernel  []string
	}{
		{Options{UUID: testUUID, Label: "data", SectorSize: 4096, Discard: true, RandomKey: true}, []string{"allow_discards", "sector_size:4096"}},
		{quickOptions(), []string{"sector_size:512"}},
	} {
		o := c.options
		m := formatted(t, o)
		h := m.header(t)
		if _, err := h.Unlock(section(m.data), []byte("wrong"), 0); !errors.Is(err, ErrWrongKey) || strings.Contains(err.Error(), "cannot try") {
			t.Errorf("a wrong key gives %v", err)
		}
		mapping, err := h.Unlock(section(m.data), []byte(testKey), 0)
		require.NoError(t, err)
		if h.UUID != o.UUID || h.Label != o.Label || h.Discards() != o.Discard || !slices.Equal(mapping.Options, c.kernel) {
			t.Errorf("%+v: UUID %s, label %q, discards %t, %q", o, h.UUID, h.Label, h.Discards(), mapping.Options)
		}
		cipher, err := xts.NewCipher(aes.NewCipher, mapping.Key)
		require.NoError(t, err)
		for _, offset := range []int64{0, mapping.Size - int64(o.SectorSize)} {
			sector := m.data[mapping.Offset+offset:][:o.SectorSize]
			cipher.Decrypt(sector, sector, uint64(offset/512))
			if !bytes.Equal(sector, make([]byte, o.SectorSize)) {
				t.Errorf("%+v: the data has %x at %d", o, sector[:16], offset)
			}
		}
	}
}

func TestPassphraseGetsASlowDerivation(t *testing.T) {
	m := formatted(t, Options{SectorSize: 512})
	formattedWith := m.header(t).metadata.Keyslots["0"].KDF
	e, err := Create(minHeaderSize, quickOptions())
	require.NoError(t, err)
	_, err = e.AddKey([]byte(testKey), false)
	require.NoError(t, err)
	require.NoError(t, e.Commit(m))
	for _, k := range []kdf{formattedWith, m.header(t).metadata.Keyslots["0"].KDF} {
		if k.Type != "argon2id" || k.MemoryKiB != 64<<10 || k.Passes != 4 {
			t.Errorf("got %+v", k)
		}
	}
}
