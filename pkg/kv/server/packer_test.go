package server

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestZstdIsUsedWhileTheLinkLeavesTimeForIt(t *testing.T) {
	text := bytes.Repeat([]byte("kind: Pod\n"), partBytes/10)
	noise := make([]byte, partBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	p, err := newPacker()
	require.NoError(t, err)
	var u unpacker
	var buffer []byte
	for _, c := range []struct {
		name     string
		readsS2  bool
		sendTime time.Duration
		want     codec
	}{
		{"a fast link", true, time.Millisecond, codecS2},
		{"a slow link", true, time.Second, codecZstd},
		{"release 0.8.0", false, time.Millisecond, codecZstd},
	} {
		for _, part := range [][]byte{text, noise, text[:1]} {
			p.readsS2, p.sendTime, p.zstdTime = c.readsS2, c.sendTime, 10*time.Millisecond
			var used codec
			buffer, used = p.pack(buffer, part)
			require.Equal(t, c.want, used, c.name)
			require.Less(t, len(buffer), 2*partBytes, "the receiver's limit")
			got, err := u.unpack(buffer, used)
			require.NoError(t, err, c.name)
			require.True(t, bytes.Equal(part, got), c.name)
		}
	}
}

func TestBadPartsAreRefused(t *testing.T) {
	var u unpacker
	_, err := u.unpack(binary.AppendUvarint(nil, 1<<30), codecS2)
	require.ErrorContains(t, err, "the limit is")
	_, err = u.unpack([]byte{5, 0xff}, codecS2)
	require.Error(t, err)
	_, err = u.unpack(nil, "lz4")
	require.ErrorContains(t, err, "unknown codec")
}

func TestOnlyAMemberThatAsksForS2GetsIt(t *testing.T) {
	for _, asks := range []bool{true, false} {
		g := readyGroup(t, nil, "a")
		fill(t, g.members["a"], 5)
		var gotS2 atomic.Bool
		b := g.addLearner("b", func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path == partRoute && !asks {
				w.Header().Set("Content-Length", "0") // as release 0.8.0 responds
			}
			if r.URL.Query().Get("codec") == string(codecS2) {
				gotS2.Store(true)
			}
			return true
		})
		g.wait("b catches up", func() bool { return b.has("bige") })
		require.Equal(t, asks, gotS2.Load())
	}
}

func FuzzUnpack(f *testing.F) {
	f.Add([]byte{1, 0, 'a'}, string(codecS2))
	f.Add([]byte{0x28, 0xb5, 0x2f, 0xfd}, string(codecZstd))
	f.Fuzz(func(t *testing.T, body []byte, c string) {
		part, err := new(unpacker).unpack(body, codec(c))
		require.True(t, err != nil || len(part) <= 4*partBytes)
	})
}
