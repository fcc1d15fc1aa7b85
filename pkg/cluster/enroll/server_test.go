package enroll

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestTheJoinPortAdmitsOnlyAValidTokenOrAMembersKey(t *testing.T) {
	ctx, a := t.Context(), authority.New(storetest.Start(t).Client())
	ca, err := pki.NewCA(nil)
	require.NoError(t, err)
	first := registry.Node{Name: "n1", Address: netip.MustParseAddr("192.0.2.1"), Replica: true, ID: "1"}
	require.NoError(t, a.Found(ctx, ca, authority.Grant{
		Node:     first,
		Settings: registry.Settings{MaxReplicas: 1, CertLifetime: time.Hour, Replicas: map[string]netip.Addr{first.Name: first.Address}},
		Trust:    registry.Trust{Serial: 1, CAs: pki.Encode(ca.Cert)},
	}, nil))
	text, err := ca.IssuePair(authority.Subject(first, layout.Replica), time.Now(), time.Hour)
	require.NoError(t, err)
	pair, err := tls.X509KeyPair([]byte(text+pki.Encode(ca.Cert)), []byte(text))
	require.NoError(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server := Server{Authority: a, Log: storetest.Quiet(), Certificate: func() (*tls.Certificate, error) { return &pair, nil }}
	served := make(chan error)
	go func() { served <- server.Serve(ctx, listener) }()
	t.Cleanup(func() { require.Error(t, <-served) })

	address := listener.Addr().String()
	once, err := a.NewToken(ctx, time.Hour, authority.Ticket{Uses: 1, WatchOnly: true})
	require.NoError(t, err)
	member, err := pki.NewKey()
	require.NoError(t, err)
	stranger, err := pki.NewKey()
	require.NoError(t, err)
	for _, c := range []struct {
		name      string
		client    Client
		proof     []byte
		isGranted bool
	}{
		{"no token", Client{Key: member}, nil, false},
		{"a proof that is bound to no connection", Client{Key: member}, once.Key().Prove(authority.NodeSide, nil), false},
		{"a token", Client{Key: member, Token: &once}, nil, true},
		{"a spent token", Client{Key: stranger, Token: &once}, nil, false},
		{"a member's name", Client{Key: stranger}, nil, false},
		{"a member's key", Client{Key: member}, nil, true},
	} {
		c.client.Now, c.client.CAs = time.Now, []*x509.Certificate{ca.Cert}
		r := authority.Request{Name: "n2", Address: first.Address.Next(), MachineID: strings.Repeat("2", 32), Proof: c.proof}
		if c.proof != nil {
			r.Token = once.ID()
		}
		grant, err := c.client.Ask(ctx, []string{address}, r)
		require.Empty(t, grant.CA, c.name)
		if !c.isGranted {
			require.ErrorAs(t, err, new(*authority.Refusal), c.name)
			continue
		}
		require.NoError(t, err, c.name)
		require.True(t, member.PublicKey.Equal(pki.Certificates(grant.NodeCert)[0].PublicKey), c.name)
	}
	_, err = tls.Dial("tcp", address, &tls.Config{MaxVersion: tls.VersionTLS12, Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true})
	require.ErrorContains(t, err, "protocol version")
}
