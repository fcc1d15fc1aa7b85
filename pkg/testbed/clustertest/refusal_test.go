package clustertest_test

import (
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/enroll"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/model/token"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func TestJoinIsRefusedWithTheReason(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 1, "--replicas", "1")
	a, b, late := c.Nodes[0], add(c), add(c)
	fresh := func(edit func(*token.Token)) string {
		parsed, err := token.Parse(a.MustRun("nodectl", "ticket"))
		require.NoError(t, err)
		edit(&parsed)
		return parsed.String()
	}
	past := authority.Authority{Store: a.Store(), Now: func() time.Time { return time.Now().Add(-2 * time.Hour) }}
	expired, err := past.NewToken(deadline(t), time.Hour, authority.Ticket{Uses: 1})
	require.NoError(t, err)
	good := fresh(func(*token.Token) {})
	for _, test := range [][2]string{
		{"the token expired at", expired.String()},
		{"altered or truncated", good[:len(good)-3]},
		{"the token was altered", fresh(func(k *token.Token) { k.Uses++ })},
		{"the token was altered", fresh(func(k *token.Token) { k.Expires = k.Expires.AddDate(1, 0, 0) })},
		{"the token was altered", fresh(func(k *token.Token) { k.CA = [32]byte{} })},
		{"does not know this token", fresh(func(k *token.Token) { k.Secret[0]++ })},
		{"foreign CA", fresh(func(k *token.Token) { k.CA[0]++ })},
		{"the token was revoked", fresh(func(k *token.Token) { a.MustRun("nodectl", "ticket", "--revoke", k.ID()) })},
	} {
		refused(t, b, test[0], "nodectl", "join", test[1])
	}
	refused(t, b, "not in a cluster", "nodectl", "cluster")
	b.WriteFile("/etc/corebox/kvd.env", "KVD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379\n")
	refused(t, b, "sets KVD_LISTEN_CLIENT_URLS, which the cluster manages", "nodectl", "join", good)
	b.WriteFile("/etc/corebox/kvd.env", "KVD_LOG_LEVEL=info\n")
	b.MustRun("nodectl", "join", good)
	refused(t, late, "the token is spent", "nodectl", "join", good)

	own := readFile(t, late, "/etc/machine-id")
	late.WriteFile("/etc/machine-id", readFile(t, b, "/etc/machine-id"))
	refused(t, late, "node n2 has the same machine ID", "nodectl", "join", fresh(func(*token.Token) {}))
	late.WriteFile("/etc/machine-id", own)

	// Another cluster now answers at the address in the token.
	put(t, late, "/corebox/cluster/groups/planted", "x")
	refused(t, late, "under /corebox/cluster/", "nodectl", "init")
	late.MustRun("kvctl", "del", "--prefix", "/corebox/")
	late.MustRun("nodectl", "init")
	refused(t, add(c), "foreign CA", "nodectl", "join", fresh(func(k *token.Token) { k.Peers = []string{late.Address.String()} }))
	refused(t, late, "the token is not that cluster's", "nodectl", "join", fresh(func(*token.Token) {}))
	foreign := credentials(late, "stranger", "operator")
	refused(t, late, "unknown authority", shell(foreign, "echo https://10.77.0.1:2379 >endpoints; nodectl nodes --timeout 1s")...)
	refused(t, late, "unknown ca", shell(foreign, "curl -sS -k --tls-max 1.2 --cert cert.pem --key key.pem https://10.77.0.1:2379/version")...)
}

// TestClockYearsOff runs the joining side in the test, where it can have its own clock.
func TestClockYearsOff(t *testing.T) {
	t.Parallel()
	a := clustertest.Start(t, 1).Nodes[0]
	ticket, err := token.Parse(a.MustRun("nodectl", "ticket"))
	require.NoError(t, err)
	key, err := pki.NewKey()
	require.NoError(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go relay(t, listener, a, "127.0.0.1:2381")
	defer func() { require.NoError(t, listener.Close()) }()
	for _, years := range []int{-56, -3, 3, 0} {
		client := enroll.Client{Key: key, Token: &ticket, Now: func() time.Time { return time.Now().AddDate(years, 0, 0) }}
		_, err := client.Ask(deadline(t), []string{listener.Addr().String()}, authority.Request{
			Name: "new", Address: netip.MustParseAddr("10.77.0.9"), MachineID: strings.Repeat("a", 32),
		})
		if years == 0 {
			require.NoError(t, err)
		} else if err == nil || !strings.Contains(err.Error(), "the clocks differ") || !strings.Contains(err.Error(), client.Now().UTC().Format("2006-")) {
			t.Errorf("%d years off: %v", years, err)
		}
	}
}

// relay passes connections on to an address on a node.
func relay(t *testing.T, listener net.Listener, n *node, address string) {
	for in, err := listener.Accept(); err == nil; in, err = listener.Accept() {
		out, err := n.Dial(t.Context(), "tcp", address)
		if err != nil {
			t.Error(err)
			return
		}
		go func() { _, _ = io.Copy(out, in); _ = out.Close() }()
		go func() { _, _ = io.Copy(in, out); _ = in.Close() }()
	}
}
