package luks

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAKeySlotMayTakeTheWholeArea(t *testing.T) {
	e := formatted(t, quickOptions()).edit(t, testKey)
	start, end := e.header.keyslotArea()
	e.used = nil
	_, fits := e.freeArea(end - start)
	require.True(t, fits)

	for size, erased := range map[int64]int{0: 0, end - start: 1, end - start + 1: 0} {
		e.header.metadata.Keyslots["0"], e.removed = keyslot{Area: area{Offset: start, Size: size}}, nil
		e.RemoveKey("0")
		require.Len(t, e.removed, erased, size)
	}
}

func TestMetadataNeedsSpaceForItsFinalZero(t *testing.T) {
	m := formatted(t, quickOptions())
	e := m.edit(t, testKey)
	encoded, err := e.encode()
	require.NoError(t, err)
	e.header.jsonArea = encoded
	require.ErrorContains(t, e.Commit(m), "for its metadata")
}

func TestAHeaderHasAtMost32KeySlots(t *testing.T) {
	m := formatted(t, quickOptions())
	h := m.header(t)
	for number := 1; number < maxKeyslots; number++ {
		h.metadata.Keyslots[strconv.Itoa(number)] = keyslot{}
	}
	_, err := h.Unlock(section(m.data), []byte("wrong"), 0)
	require.Equal(t, ErrWrongKey, err)
	h.metadata.Keyslots["32"] = keyslot{}
	_, err = h.Unlock(section(m.data), []byte(testKey), 0)
	require.ErrorContains(t, err, "it has 33 key slots")
}

func TestADigestIsAsLongAsSHA1AtLeastAndSHA512AtMost(t *testing.T) {
	d, key := formatted(t, quickOptions()).header(t).metadata.Digests["0"], []byte("the volume key")
	for length, valid := range map[int]bool{19: false, 20: true, 64: true, 65: false} {
		var err error
		d.Digest, err = d.pbkdf2(key, length)
		require.NoError(t, err)
		require.Equal(t, valid, d.verify(key) == nil, length)
	}
}
