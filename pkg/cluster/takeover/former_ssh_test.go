package takeover

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"io"
	"net"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/ssh"
)

// serveSSH returns the port and the fingerprint of a server that lets nobody in.
func serveSSH(t *testing.T) (netip.AddrPort, string) {
	_, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	key, err := ssh.NewSignerFromKey(private)
	require.NoError(t, err)
	config := &ssh.ServerConfig{PasswordCallback: func(ssh.ConnMetadata, []byte) (*ssh.Permissions, error) { return nil, io.EOF }}
	config.AddHostKey(key)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_, _, _, _ = ssh.NewServerConn(conn, config) // which closes it
		}
	}()
	return netip.MustParseAddrPort(listener.Addr().String()), ssh.FingerprintSHA256(key.PublicKey())
}

func TestALoneNodeIsKnownByItsHostKey(t *testing.T) {
	old, key := serveSSH(t)
	other, _ := serveSSH(t)
	answering := func(saved, server netip.AddrPort) []netip.Addr {
		login := Login{port: int(server.Port()), shell: func(ctx context.Context, _ string, in io.Reader, _ ...string) ([]byte, error) {
			var f Former
			require.NoError(t, json.NewDecoder(in).Decode(&f))
			return json.Marshal(f.answering(ctx))
		}}
		found, err := Former{HostKeys: []string{key}, SSHPorts: []netip.AddrPort{saved}}.Answering(t.Context(), login)
		require.NoError(t, err)
		return found
	}
	require.Len(t, answering(old, other), 1)
	require.Empty(t, answering(other, other), "a new server has the address")
	require.Empty(t, answering(old, old), "the old server was reset, and is the new one")
}
