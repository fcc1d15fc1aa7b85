package inspect

import (
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// access returns the way to the fixture's server, whatever the address of a node is.
func (f *fixture) access(as *tls.Certificate) local.Access {
	key, err := pki.EncodeKey(as.PrivateKey.(*ecdsa.PrivateKey))
	require.NoError(f.t, err)
	dir := f.t.TempDir()
	require.NoError(f.t, os.WriteFile(dir+"/ca.pem", []byte(f.Trust.CAs), 0o600))
	require.NoError(f.t, os.WriteFile(dir+"/client.pem", []byte(key+pki.Encode(f.Chain(as)...)), 0o600))
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, strings.TrimPrefix(f.url, "https://"))
	}
	return local.Access{CA: dir + "/ca.pem", Cert: dir + "/client.pem", Key: dir + "/client.pem", DialContext: dial}
}

var server = registry.Node{Name: "server", ID: "server", Address: netip.MustParseAddr("127.0.0.1")}

func TestTheClientGetsValuesAndCodes(t *testing.T) {
	f := newFixture(t, message(1, "first"))
	ctx, client := t.Context(), nodeapi.HTTP{Access: f.access(f.operator())}
	other := registry.Node{Name: "other", Address: server.Address}
	responses := nodeapi.Logs.Ask(ctx, client, []registry.Node{other, server}, time.Minute, nodeapi.LogQuery{})
	require.ErrorContains(t, responses[0].Err, "another node responded")
	require.False(t, nodeapi.HasResponded(responses[0].Err))
	require.Equal(t, nodeapi.Response[entry]{Node: "server", Values: []entry{{Time: time.Unix(1, 0).UTC(), Source: "web", Message: "first"}}}, responses[1])

	_, err := nodeapi.Logs.AskOne(ctx, client, server, time.Minute, nodeapi.LogQuery{Container: "web"})
	require.ErrorIs(t, err, errcode.NotFound)
	_, err = nodeapi.Exec.Open(ctx, client, server, time.Minute, nodeapi.Service{Group: "shop", Name: "web"})
	require.ErrorIs(t, err, errcode.Elsewhere)

	revoke := func(string, entry) {
		f.trust.Store(&registry.Trust{CAs: f.Trust.CAs, Revoked: map[string]time.Time{"alice": {}}})
	}
	nodeapi.Logs.Follow(ctx, client, []registry.Node{server}, time.Minute, nodeapi.LogQuery{Follow: true}, revoke, func(_ string, end error) { err = end })
	require.ErrorIs(t, err, errcode.Revoked)
}

func TestAnUpgradeArrivesWholeAndItsErrorKeepsItsCode(t *testing.T) {
	f := newFixture(t, "")
	require.NoError(t, os.MkdirAll(f.root.Path("/proc"), 0o755))
	require.NoError(t, os.WriteFile(f.root.Path("/proc/cmdline"), nil, 0o644))
	send := func() error {
		body := nodeapi.Payload[io.Reader]{Body: io.MultiReader(strings.NewReader("{}\n"), strings.NewReader("good"))}
		_, err := nodeapi.SendUpgrade.Value(t.Context(), nodeapi.HTTP{Access: f.access(f.operator())}, server, time.Minute, body)
		return err
	}
	require.ErrorIs(t, send(), errcode.NoUpdater)
	applied := f.serveUpdater()
	require.NoError(t, send())
	require.EqualValues(t, 1, applied.Load())
}
