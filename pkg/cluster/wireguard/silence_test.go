package wireguard

import (
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/rand"
	"encoding/binary"
	"hash"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/blake2s"
	"golang.org/x/crypto/chacha20poly1305"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

func TestOnlyASilentPeerIsOverdue(t *testing.T) {
	var s silence
	start, silent := time.Unix(1000, 0), wgtypes.Key{1}
	at := func(elapsed time.Duration, received int64) []wgtypes.Key {
		return s.overdue([]wgtypes.Peer{{PublicKey: silent, ReceiveBytes: received}, {PublicKey: wgtypes.Key{2}, ReceiveBytes: int64(elapsed)}}, start.Add(elapsed))
	}
	require.Empty(t, at(0, 32))
	require.Empty(t, at(longestSilence, 32))
	require.Equal(t, []wgtypes.Key{silent}, at(longestSilence+1, 32))
	require.Empty(t, at(2*longestSilence, 0))
	require.Equal(t, []wgtypes.Key{silent}, at(3*longestSilence, 0))
}

// A test cannot set the clock. So each node gets the handshake that its peer would have sent with a clock that is an hour ahead.
func TestBothClocksStepBack(t *testing.T) {
	l := newLab(t)
	l.sh(l.router, dropUDP)
	for range 2 {
		require.NoError(t, l.round(l.a))
		require.NoError(t, l.round(l.b))
	}
	counter := func(n, peer *node) tunnel.Counter { return n.last.Counters[peer.last.Key] }
	for _, ends := range [][2]*node{{l.a, l.b}, {l.b, l.a}} {
		n, peer := ends[0], ends[1]
		conn, err := l.router.Dial(t.Context(), "udp", netip.AddrPortFrom(n.v4, tunnel.FirstPort).String())
		require.NoError(t, err)
		_, err = conn.Write(initiation(t, peer, n, time.Now().Add(time.Hour)))
		require.NoError(t, err)
		require.NoError(t, conn.Close())
		l.await("the handshake has arrived", func() bool { return counter(n, peer).Received > 0 })
	}
	l.sh(l.router, "nft delete table inet hoster")
	for _, n := range []*node{l.a, l.b} {
		require.NoError(t, n.Do(func() (err error) {
			n.last, err = n.tunnel.Apply(n.last.Config, time.Now().Add(longestSilence+time.Second))
			return err
		}))
	}
	l.seal()
	require.False(t, l.crossesInClear(l.a.container, l.b.v4, 8080))
}

// initiation returns WireGuard's first message of a handshake (section 5.4.2 of its paper).
func initiation(t *testing.T, from, to *node, now time.Time) []byte {
	must := func(value []byte, err error) []byte {
		require.NoError(t, err)
		return value
	}
	keyOf := func(n *node) *ecdh.PrivateKey {
		key, err := n.tunnel.key(n.v4)
		require.NoError(t, err)
		private, err := ecdh.X25519().NewPrivateKey(key[:])
		require.NoError(t, err)
		return private
	}
	sum := func(parts ...[]byte) []byte {
		digest := blake2s.Sum256(slices.Concat(parts...))
		return digest[:]
	}
	newHash := func() hash.Hash {
		h, err := blake2s.New256(nil)
		require.NoError(t, err)
		return h
	}
	own, responder := keyOf(from), keyOf(to).PublicKey()
	ephemeral, err := ecdh.X25519().GenerateKey(rand.Reader)
	require.NoError(t, err)
	chain := sum([]byte("Noise_IKpsk2_25519_ChaChaPoly_BLAKE2s"))
	transcript := sum(sum(sum(chain, []byte("WireGuard v1 zx2c4 Jason@zx2c4.com")), responder.Bytes()), ephemeral.PublicKey().Bytes())
	chain = must(hkdf.Key(newHash, ephemeral.PublicKey().Bytes(), chain, "", 32))
	seal := func(key *ecdh.PrivateKey, text []byte) []byte {
		keys := must(hkdf.Key(newHash, must(key.ECDH(responder)), chain, "", 64))
		aead, err := chacha20poly1305.New(keys[32:])
		require.NoError(t, err)
		sealed := aead.Seal(nil, make([]byte, aead.NonceSize()), text, transcript)
		chain, transcript = keys[:32], sum(transcript, sealed)
		return sealed
	}
	tai64n := append(binary.BigEndian.AppendUint64(nil, 1<<62+uint64(now.Unix())), 0, 0, 0, 0)
	message := slices.Concat([]byte{1, 0, 0, 0, 1, 0, 0, 0}, ephemeral.PublicKey().Bytes(), seal(ephemeral, own.PublicKey().Bytes()), seal(own, tai64n))
	mac, err := blake2s.New128(sum([]byte("mac1----"), responder.Bytes()))
	require.NoError(t, err)
	mac.Write(message)
	return slices.Concat(message, mac.Sum(nil), make([]byte, 16))
}
