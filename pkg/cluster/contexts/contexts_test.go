package contexts

import (
	"cmp"
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func storeWith(t *testing.T, names ...string) Store {
	s := Store(t.TempDir())
	t.Setenv("NODECTL_CONFIG", string(s))
	t.Setenv(NameVariable, "")
	t.Setenv(DirVariable, "")
	for _, name := range names {
		require.NoError(t, os.MkdirAll(s.dir(name), 0o700))
		require.NoError(t, s.SetAddresses(name, []string{"ssh://" + name}))
	}
	return s
}

func TestSelect(t *testing.T) {
	require.NoError(t, storeWith(t, "prod", "test").Use("prod"))
	for _, c := range []struct{ name, dir, envName, envDir, want, failure string }{
		{want: "prod"},
		{envName: "test", want: "test"},
		{envDir: "alice", want: "alice"},
		{name: "test", envName: "prod", envDir: "alice", want: "test"},
		{dir: "bob", envName: "test", want: "bob"},
		{name: Default, envDir: "alice"},
		{name: "test", dir: "bob", failure: "both"},
		{envName: "test", envDir: "alice", failure: "both"},
		{envName: "typo", failure: "there is no context typo"},
		{name: "../contexts/prod", failure: "invalid name"},
	} {
		t.Setenv(NameVariable, c.envName)
		t.Setenv(DirVariable, c.envDir)
		got, err := Select(c.name, c.dir)
		if c.failure != "" {
			require.ErrorContains(t, err, c.failure)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, c.want, cmp.Or(got.Name, got.Dir), "%+v", c)
	}
}

func TestADamagedContextSelectsNoOther(t *testing.T) {
	s := storeWith(t, "prod", "test")
	require.NoError(t, s.Use("prod"))
	require.NoError(t, os.Remove(s.dir("prod")+"/"+addressesFile))
	_, err := Select("", "")
	require.ErrorContains(t, err, "cannot read the context prod")
	all, err := s.List()
	require.Error(t, err)
	require.Len(t, all, 2)

	for _, name := range []string{"", ".", "..", Default, "typo"} {
		require.Error(t, s.Remove(name))
	}
	require.NoError(t, s.Remove("prod"))
	selected, err := Select("", "")
	require.NoError(t, err)
	require.Zero(t, selected)
	require.NoError(t, s.Use("test"))
}

func TestCredentialsWarnBeforeTheyExpire(t *testing.T) {
	ca, err := pki.NewCA(nil)
	require.NoError(t, err)
	connectAfter := func(days int) (warning string, err error) {
		c := Context{Dir: t.TempDir()}
		pair, err := ca.IssuePair(pki.Subject{Name: "ci", Role: layout.Deployer, Groups: "shop"}, time.Now().AddDate(0, 0, -days), DefaultTTL)
		require.NoError(t, err)
		require.NoError(t, c.write("cert.pem", pair))
		require.NoError(t, c.write("endpoints", ""))
		conn, err := c.Connect(t.Context(), func(text string) { warning += text })
		if err == nil {
			conn.Close()
		}
		return warning, err
	}
	const advice = "'nodectl credentials ci --group shop'"
	warning, err := connectAfter(19)
	require.NoError(t, err)
	require.Empty(t, warning)
	warning, err = connectAfter(21)
	require.NoError(t, err)
	require.Contains(t, warning, advice)
	_, err = connectAfter(31)
	require.ErrorContains(t, err, "have expired")
	require.ErrorContains(t, err, advice)
}

func TestOnlyANodeOfItsClusterAnswersAContext(t *testing.T) {
	serve := func() (address, cas string, end func()) {
		ca, err := pki.NewCA(nil)
		require.NoError(t, err)
		text, err := ca.IssuePair(pki.Subject{Name: "web", Role: layout.Node, Host: "web", Address: netip.MustParseAddr("10.0.0.5")}, time.Now(), time.Hour)
		require.NoError(t, err)
		pair, err := tls.X509KeyPair([]byte(text), []byte(text))
		require.NoError(t, err)
		server := httptest.NewUnstartedServer(http.NotFoundHandler())
		server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
		server.StartTLS()
		t.Cleanup(server.Close)
		whole, err := ca.Encode()
		require.NoError(t, err)
		return server.Listener.Addr().String(), pki.Encode(pki.Certificates(whole)...), server.Close
	}
	own, cas, switchOff := serve()
	other, _, _ := serve()
	c := Context{Dir: t.TempDir(), Addresses: []string{other, own}}
	require.NoError(t, c.write("ca.pem", cas))
	require.NoError(t, c.write("endpoints", ""))
	require.Equal(t, []string{own}, c.Answering(t.Context()))
	switchOff()
	require.Empty(t, c.Answering(t.Context()))
}
