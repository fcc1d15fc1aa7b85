package enroll

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/token"
)

// A prover returns a peer's proof, given the connection's binding and the node's proof.
type prover func(bound, nodes []byte) []byte

// peer grants every request. Its certificate is followed by that of the CA shown.
func peer(t *testing.T, signer, shown *pki.CA, role layout.Role, prove prover) (address string, asked *atomic.Bool) {
	text, err := signer.IssuePair(pki.Subject{Name: "peer", Role: role, Host: "peer", Address: netip.IPv6Loopback()}, time.Now(), time.Hour)
	require.NoError(t, err)
	pair, err := tls.X509KeyPair([]byte(text+pki.Encode(shown.Cert)), []byte(text))
	require.NoError(t, err)
	asked = new(atomic.Bool)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Store(true)
		var request authority.Request
		bound, _ := binding(r.TLS) // a failure makes the proof wrong
		_ = json.NewDecoder(r.Body).Decode(&request)
		_ = json.NewEncoder(w).Encode(authority.Grant{CA: "granted", Proof: prove(bound, request.Proof)})
	}))
	server.TLS, server.Config.ErrorLog = &tls.Config{Certificates: []tls.Certificate{pair}}, log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String(), asked
}

func TestWhomAJoiningNodeBelieves(t *testing.T) {
	ours, err := pki.NewCA(nil)
	require.NoError(t, err)
	foreign, err := pki.NewCA(nil)
	require.NoError(t, err)
	key, err := pki.NewKey()
	require.NoError(t, err)
	founding, err := token.Founding([]string{"peer"}, 1, time.Now().Add(time.Hour))
	require.NoError(t, err)
	pinned := founding
	pinned.CA = sha256.Sum256(ours.Cert.Raw)
	knows := func(t token.Token) prover {
		return func(bound, _ []byte) []byte { return t.Key().Prove(authority.ClusterSide, bound) }
	}
	echoes := func(_, nodes []byte) []byte { return nodes }
	relays := func([]byte, []byte) []byte { return pinned.Key().Prove(authority.ClusterSide, make([]byte, 32)) }

	const foreignCA, noToken = "has a foreign CA", "does not know the token"
	for name, c := range map[string]struct {
		token         *token.Token // nil for a member, which trusts our CA
		signer, shown *pki.CA
		role          layout.Role
		prove         prover
		refusal       string
	}{
		"a replica":                      {&pinned, ours, ours, layout.Replica, knows(pinned), ""},
		"another CA that has the token":  {&pinned, foreign, foreign, layout.Replica, knows(pinned), foreignCA},
		"another CA that shows ours":     {&pinned, foreign, ours, layout.Replica, knows(pinned), foreignCA},
		"a watcher":                      {&pinned, ours, ours, layout.Node, knows(pinned), foreignCA},
		"an echo of the node's proof":    {&pinned, ours, ours, layout.Replica, echoes, noToken},
		"another connection's proof":     {&pinned, ours, ours, layout.Replica, relays, noToken},
		"a founder":                      {&founding, foreign, foreign, layout.Replica, knows(founding), ""},
		"a founder with another token":   {&founding, foreign, foreign, layout.Replica, knows(pinned), noToken},
		"a member's replica":             {nil, ours, ours, layout.Replica, echoes, ""},
		"another CA, for a member":       {nil, foreign, foreign, layout.Replica, echoes, foreignCA},
		"another watcher, for a watcher": {nil, ours, ours, layout.Node, echoes, foreignCA},
	} {
		client := Client{Key: key, Token: c.token, Now: time.Now}
		if c.token == nil {
			client.CAs = append(client.CAs, ours.Cert)
		}
		address, asked := peer(t, c.signer, c.shown, c.role, c.prove)
		grant, err := client.Ask(t.Context(), []string{address}, authority.Request{})
		refusal, _ := errors.AsType[*authority.Refusal](err)
		believed := err == nil && grant.CA == "granted"
		refused := refusal != nil && refusal.Kind == authority.Denied && strings.Contains(refusal.Reason, c.refusal) && grant.CA == ""
		if believed != (c.refusal == "") || refused == believed {
			t.Errorf("%s: got %q, %v; want the refusal %q", name, grant.CA, err, c.refusal)
		}
		if c.refusal == foreignCA && refused && strings.Contains(refusal.Reason, "the token is") != (c.token != nil) {
			t.Errorf("%s: the hint does not fit: %s", name, refusal.Reason)
		}
		if asked.Load() == (c.refusal == foreignCA) {
			t.Errorf("%s: the request was sent: %t", name, asked.Load())
		}
	}
}
