package daemon

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"os"
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/kv/policy"
)

func TestARepeatedPrefixLoadsWithAWarning(t *testing.T) {
	path := t.TempDir() + "/policy.json"
	write := func(rules string) {
		require.NoError(t, os.WriteFile(path, []byte(`{"format": 1, "admin": "root", "rules": [`+rules+`]}`), 0o600))
	}
	log, logged := test.NewNullLogger()
	write(`{"prefix": "a"}, {"prefix": "ab"}`)
	g, err := newGuard(path, logrus.NewEntry(log))
	require.NoError(t, err)
	require.Empty(t, logged.Entries)

	write(`{"prefix": "a"}, {"prefix": "ab"}, {"prefix": "a", "read": ["user"]}, {"prefix": "a"}`)
	require.NoError(t, g.load())
	require.NoError(t, g.load())
	require.Len(t, g.policy.Load().Rules, 4)
	require.Len(t, logged.Entries, 1, "one for each prefix and each change of the file")
	require.Equal(t, logrus.WarnLevel, logged.LastEntry().Level)
	require.Equal(t, "a", logged.LastEntry().Data["prefix"])
}

func TestWhichConnectionsTheGuardTakes(t *testing.T) {
	g := &guard{}
	g.policy.Store(&policy.Policy{Revoked: []string{"revoked"}})
	admit := func(g *guard, name, id string) (conn *begun, err error) {
		var state tls.ConnectionState
		if id != "" {
			state.PeerCertificates = []*x509.Certificate{{Subject: pkix.Name{SerialNumber: id}}}
			state.VerifiedChains = [][]*x509.Certificate{state.PeerCertificates}
		}
		conn = &begun{}
		return conn, g.admit(&door{name: name}, conn, state)
	}
	isWatched := func(conn *begun) bool {
		_, found := g.conns.Load(conn)
		return found
	}
	_, err := admit(g, "peer", "revoked")
	require.ErrorIs(t, err, errRevoked)
	_, err = admit(nil, "peer", "revoked")
	require.NoError(t, err, "there is no policy")
	for _, id := range []string{"", "revoked"} {
		_, err := admit(g, "client", id)
		require.NoError(t, err)
	}

	conn, err := admit(g, "peer", "valid")
	require.NoError(t, err)
	require.True(t, isWatched(conn), "a later revocation must close it")
	conn.closed()
	require.False(t, isWatched(conn))
}
