package luks

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func (m *image) header(t *testing.T) *Header {
	t.Helper()
	h, err := Read(section(m.data))
	require.NoError(t, err)
	return h
}

func (m *image) edit(t *testing.T, key string) *Edit {
	t.Helper()
	h := m.header(t)
	mapping, err := h.Unlock(section(m.data), []byte(key), 0)
	require.NoError(t, err)
	e, err := h.Edit(mapping.Key)
	require.NoError(t, err)
	return e
}

func addKey(t *testing.T, e *Edit, key string) string {
	t.Helper()
	number, err := e.AddKey([]byte(key), true)
	require.NoError(t, err)
	return number
}

func TestCreateWritesTheFirstSectorLast(t *testing.T) {
	m := &image{data: make([]byte, MinSize)}
	m.beforeWrite = func(_ []byte, offset int64) {
		if m.data[0] != 0 {
			t.Errorf("the write at %d follows the signature", offset)
		}
		if err := unlock(m.data, testKey); !errors.Is(err, ErrNone) {
			require.NoError(t, err)
		}
	}
	e, err := Create(minHeaderSize, quickOptions())
	require.NoError(t, err)
	refused(t, e.Commit(m), "would have no key")
	addKey(t, e, testKey)
	require.NoError(t, e.Commit(m))
	require.NoError(t, unlock(m.data, testKey))
}

func TestRemovedKeyIsErasedAndOthersStay(t *testing.T) {
	m := formatted(t, quickOptions())
	e := m.edit(t, testKey)
	second := addKey(t, e, "second")
	require.NoError(t, e.Commit(m))

	removed := m.header(t).metadata.Keyslots["0"].Area
	e = m.edit(t, testKey)
	third := addKey(t, e, "third")
	e.RemoveKey("0")
	e.RemoveKey(third) // the header has not had it
	require.NoError(t, e.Commit(m))
	refused(t, unlock(m.data, testKey), "opens none")
	if !bytes.Equal(m.data[removed.Offset:][:removed.Size], make([]byte, removed.Size)) {
		t.Error("the removed key slot is still on the disk")
	}

	e = m.edit(t, "second")
	fourth := addKey(t, e, "fourth")
	addKey(t, e, "fifth")
	require.NoError(t, e.Commit(m))
	if reused := m.header(t).metadata.Keyslots["0"].Area; fourth != "0" || reused != removed {
		t.Errorf("the next key has the slot %s; slot 0 has %+v", fourth, reused)
	}
	for _, key := range []string{"second", "third", "fourth", "fifth"} {
		require.NoError(t, unlock(m.data, key))
	}

	e = m.edit(t, "second")
	for _, number := range []string{"0", second, third, "3"} {
		e.RemoveKey(number)
	}
	refused(t, e.Commit(m), "would have no key")
}

func TestEitherKeyOpensAfterAPowerCutInAReplacement(t *testing.T) {
	for _, lost := range []int{0, minHeaderSize} {
		m := formatted(t, quickOptions())
		clear(m.data[lost:][:sectorSize])
		e := m.edit(t, testKey)
		e.RemoveKey("0")
		addKey(t, e, "next")
		m.beforeWrite = func(p []byte, offset int64) {
			clear(m.data[offset:][:len(p)]) // a torn write
			if unlock(m.data, testKey) != nil {
				require.NoError(t, unlock(m.data, "next"))
			}
		}
		require.NoError(t, e.Commit(m))
		if h := m.header(t); h.single {
			t.Error("the two copies of the header differ")
		}
	}
}

// Nothing authenticates a header, so its offsets may point anywhere.
func TestEditsStayInTheKeySlotArea(t *testing.T) {
	m := formatted(t, quickOptions())
	e := m.edit(t, testKey)
	addKey(t, e, "second")
	require.NoError(t, e.Commit(m))
	h, data := m.header(t), bytes.Clone(m.data[DataOffset:])
	for _, area := range []string{`"0","size":"258048"`, `"16773120","size":"258048"`, `"32768","size":"-1"`} {
		metadata := strings.Replace(text(h.jsonArea), `"32768","size":"258048"`, area, 1)
		rewrite(t, m, *h, strings.Replace(metadata, `"keyslots_size":"`, `"keyslots_size":"9`, 1))
		e, err := m.header(t).Edit(nil)
		require.NoError(t, err)
		e.RemoveKey("0")
		require.NoError(t, e.Commit(m))
		if m.header(t).single || !bytes.Equal(m.data[DataOffset:], data) {
			t.Errorf("removing the area at %s has damaged the volume", area)
		}
	}
	rewrite(t, m, *h, strings.Replace(text(h.jsonArea), `"size":"258048"`, `"size":"16740352"`, 1))
	_, err := m.edit(t, "second").AddKey([]byte("third"), true)
	refused(t, err, "no free key slot")
}

func TestRefusedEdits(t *testing.T) {
	m := formatted(t, quickOptions())
	h := m.header(t)
	_, err := h.Edit(make([]byte, volumeKeySize))
	refused(t, err, "another volume")
	e, err := h.Edit(nil)
	require.NoError(t, err)
	_, err = e.AddKey([]byte("second"), true)
	refused(t, err, "without a volume key")
	require.NoError(t, e.SetToken("large", fmt.Appendf(nil, `{"type":"large","x":"%s"}`, strings.Repeat("x", minHeaderSize))))
	refused(t, e.Commit(m), "KiB for its metadata")
	require.NoError(t, unlock(m.data, testKey))

	for _, c := range []struct{ old, new string }{
		{`"digests":{`, `"digests":{"1":{},`},
		{`"config":{`, `"config":{"requirements":{"mandatory":["online-reencrypt-v2"]},`},
		{`"tokens":{}`, `"tokens":null`},
		{`{"keyslots":`, `{"other":`},
	} {
		rewrite(t, m, *h, strings.Replace(text(h.jsonArea), c.old, c.new, 1))
		_, err := m.header(t).Edit(nil)
		refused(t, err, "cannot change the LUKS header")
	}
}

func TestTokensOfOtherTypesStay(t *testing.T) {
	m := formatted(t, quickOptions())
	token := func(kind string, value int) json.RawMessage {
		return fmt.Appendf(nil, `{"type":%q,"keyslots":[],"value":%d}`, kind, value)
	}
	for value, kind := range []string{"theirs", "ours", "ours"} {
		e, err := m.header(t).Edit(nil)
		require.NoError(t, err)
		require.NoError(t, e.SetToken(kind, token(kind, value)))
		require.NoError(t, e.Commit(m))
	}
	h := m.header(t)
	for kind, want := range map[string]json.RawMessage{"theirs": token("theirs", 0), "ours": token("ours", 2), "absent": nil} {
		if got := h.Token(kind); !bytes.Equal(got, want) {
			t.Errorf("the token %s is %s", kind, got)
		}
	}
	e, err := h.Edit(nil)
	require.NoError(t, err)
	for i := len(h.metadata.Tokens); i < maxKeyslots; i++ {
		require.NoError(t, e.SetToken(fmt.Sprint(i), token(fmt.Sprint(i), 0)))
	}
	refused(t, e.SetToken("one more", token("one more", 0)), "no free token")
}
