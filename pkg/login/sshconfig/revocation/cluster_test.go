package revocation

import (
	"crypto/ed25519"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/ssh"
)

func TestClusterFileFollowsRecords(t *testing.T) {
	var keys []ssh.PublicKey
	for range 3 {
		public, _, err := ed25519.GenerateKey(nil)
		require.NoError(t, err)
		key, err := ssh.NewPublicKey(public)
		require.NoError(t, err)
		keys = append(keys, key)
	}
	record := func(i int, isRevoked bool) Record {
		return Record{Key: ssh.FingerprintSHA256(keys[i]), IsRevoked: isRevoked}
	}
	file := record(0, true).Apply([]byte("damaged\n"))
	own, err := Parse(ssh.MarshalAuthorizedKey(keys[2]))
	require.NoError(t, err)
	list := own.With(file)
	assert.True(t, list.Revokes(keys[0]))
	assert.False(t, list.Revokes(keys[1]))
	assert.True(t, list.Revokes(keys[2]))
	assert.True(t, list.Revokes(&ssh.Certificate{Key: keys[1], SignatureKey: keys[0]}))

	assert.Empty(t, Pending(file, []Record{record(0, true), record(1, false), {Key: "SHA256:x\nSHA256:y", IsRevoked: true}}))
	assert.Equal(t, []Record{record(0, false), record(1, true)}, Pending(file, []Record{record(1, true), record(0, false)}))
	assert.False(t, List{}.With(record(0, false).Apply(file)).Revokes(keys[0]))
}
