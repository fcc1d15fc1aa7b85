package bus

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/godbus/dbus/v5"
	"github.com/stretchr/testify/require"
)

func encodeSignal(t *testing.T, order binary.ByteOrder, values body) []byte {
	t.Helper()
	m := sample(t).Message
	m.Body, m.Headers[dbus.FieldSignature] = values, dbus.MakeVariant(dbus.SignatureOf(values...))
	var data bytes.Buffer
	require.NoError(t, m.EncodeTo(&data, order))
	order.PutUint32(data.Bytes()[serialAt:], 1)
	return data.Bytes()
}

func TestEveryTypeIsWellFormed(t *testing.T) {
	type pair struct {
		Small byte
		Large uint64
	}
	kinds := body{
		byte(1), true, int16(1), uint16(1), int32(1), uint32(1), int64(1), uint64(1), 1.5, "", "()", dbus.ObjectPath("/a"),
		dbus.SignatureOf(""), dbus.UnixFDIndex(0), []byte{1, 2, 3}, []uint64{}, []uint64{1}, []string{"a", "bcd"}, pair{}, []pair{}, []pair{{}, {}},
		[][]pair{{}, {{}}}, map[string]string{}, map[string]dbus.Variant{"a": dbus.MakeVariant([]pair{{}}), "b": dbus.MakeVariant(byte(1))},
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		var values body
		for range 1 + random.IntN(5) {
			value := kinds[random.IntN(len(kinds))]
			if random.IntN(3) == 0 {
				value = dbus.MakeVariant(value)
			}
			values = append(values, value)
		}
		for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
			if data := encodeSignal(t, order, values); !wellFormed(data, order) || wellFormed(data[:len(data)-1], order) {
				t.Fatalf("%v of %s: % x", order, dbus.SignatureOf(values...), data)
			}
		}
	}
}

func TestMalformedSignatures(t *testing.T) {
	for _, c := range []struct {
		value          any
		valid, invalid string
	}{
		{[][][]byte{{{1}}}, "aaay", "aa()"},
		{dbus.MakeVariant([][]byte{{1, 2, 3, 4, 5, 6, 7, 8}}), "aay", "a()"},
		{map[byte]byte{1: 1}, "a{yy}", "a{vy}"},
		{dbus.MakeVariant([]byte{}), "ay\x00", "yy\x00"},
	} {
		data := bytes.Replace(encodeSignal(t, binary.LittleEndian, body{c.value}), []byte(c.valid), []byte(c.invalid), 1)
		if wellFormed(data, binary.LittleEndian) {
			t.Fatalf("%q is accepted", c.invalid)
		}
		if _, err := readMessage(bytes.NewReader(data), maxHello); !errors.Is(err, errProtocol) {
			t.Errorf("%q: %v", c.invalid, err)
		}
	}
}
