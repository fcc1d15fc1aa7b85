package sealed

import (
	"bytes"
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// Existing volumes depend on these values, and the cluster's copy of the node key must not reveal the
// recovery key. They are HMAC-SHA256(key, purpose + NUL + salt), computed with Python's hmac.
func TestEachPurposeDerivesItsOwnKey(t *testing.T) {
	key, salt := []byte("volume"), []byte("salt")
	require.Equal(t, "9b79ca29b391c372970eef9b56569034c51008f4b50fc082bf02a268cfded90e", string(nodeKey(key, salt)))
	require.Equal(t, "gdkltekd-icgjtduj-dkjkight-vtvfjdrd-hudhjvgf-jknltfkt-dtelhvun-dfurdude", recoveryKey(key, salt))
	require.Equal(t, "5243849a5eec1d40d605c36d7986fefd65476849d75d9aaafb1a26bcce4f11e8", ticket(nodeKey(key, salt)))
	require.Equal(t, "4984f8ba9c902da6bd84afeb25c1d7fc3f81e2e9bc146ba1e7c5d7f89f484017", hex.EncodeToString((&token{Salt: salt}).proof(key, []byte("policy"))))
}

type unwritable struct{ *memory }

func (unwritable) WriteAt([]byte, int64) (int, error) { return 0, unix.EIO }

func TestAChangeOfKeysThatFailsSaysSo(t *testing.T) {
	n := newNode(t)
	policy := n.policy()
	require.NoError(t, n.volume.change(func(t *token) { t.Recovery = Unseen }))
	for name, c := range map[string]struct {
		change  func(*Volume) error
		derives bool // a key from the stored salt
	}{
		"show":     {func(v *Volume) error { return v.ShowRecoveryKey(n.note) }, true},
		"reseal":   {func(v *Volume) error { return v.Reseal(policy) }, true},
		"announce": {func(v *Volume) error { return v.Announce(policy, 1<<40) }, true},
		"settle":   {func(v *Volume) error { return v.Settle(policy, [][]byte{bytes.Repeat([]byte{7}, 32)}, 0) }, true},
		"offer":    {func(v *Volume) error { return v.Offer(v.Seals()[0]) }, false},
		"rotate":   {func(v *Volume) error { return v.Rotate(policy, n.note) }, false},
	} {
		v, d := n.copied()
		v.disk = unwritable{d}
		require.ErrorIs(t, c.change(v), unix.EIO, name)
		if c.derives {
			v.token.Salt = []byte("altered")
			require.ErrorContains(t, c.change(v), "does not open STATE", name)
			v.key = nil
			require.ErrorIs(t, c.change(v), errLocked, name)
		}
	}
	require.ErrorIs(t, n.volume.ShowRecoveryKey(func(string) error { return unix.EPIPE }), unix.EPIPE)
	require.Equal(t, Unseen, n.volume.Recovery())
	n.volume.token.Recovery = Given
	require.ErrorContains(t, n.volume.ShowRecoveryKey(n.note), "key_file")
}
