package tlsfile

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/kv/tlsfile/tlstest"
)

func keep(t *testing.T, c Config) *Keeper {
	t.Helper()
	log := logrus.New()
	log.SetOutput(io.Discard)
	k, err := New(c, logrus.NewEntry(log))
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// shake connects two keepers over loopback and returns what the server thinks of it.
func shake(t *testing.T, server, client *Keeper) (serverErr, clientErr error) {
	t.Helper()
	return shakeWith(t, server, client.Client())
}

func shakeWith(t *testing.T, server *Keeper, config *tls.Config) (serverErr, clientErr error) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	done := make(chan error, 1)
	go func() {
		conn, err := listener.Accept()
		if err == nil {
			defer conn.Close()
			err = tls.Server(conn, server.Server(nil)).HandshakeContext(t.Context())
		}
		done <- err
	}()
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	config.ServerName = "localhost"
	clientErr = tls.Client(conn, config).HandshakeContext(t.Context())
	return <-done, clientErr
}

// withoutDNS leaves the resolver only /etc/hosts.
func withoutDNS(t *testing.T) {
	original := net.DefaultResolver
	t.Cleanup(func() { net.DefaultResolver = original })
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("no DNS")
	}}
}

// asPEM returns a copy of a revocation list in the other encoding.
func asPEM(t *testing.T, list string) string {
	der, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(list+".pem", pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return list + ".pem"
}

func TestWhoMayCome(t *testing.T) {
	withoutDNS(t)
	ca, other := tlstest.New(t), tlstest.New(t)
	pair := func(cert, key string) Config { return Config{Cert: cert, Key: key} }
	base := pair(ca.Issue("server", "localhost", "127.0.0.1"))
	base.CA = ca.File
	good := pair(ca.Issue("one", "one.example", "127.0.0.1"))
	far := pair(ca.Issue("far", "192.0.2.1"))
	strange := pair(other.Issue("one", "127.0.0.1"))
	gone := pair(ca.Issue("gone"))
	revoked := ca.Revoke()
	separate := strange
	separate.ClientCert, separate.ClientKey = good.Cert, good.Key
	checkAddress := func(c *Config) { c.CheckAddress = true }
	for _, test := range []struct {
		what   string
		client Config
		change func(*Config)
		err    string // of the server; empty: it may come
	}{
		{"one that we signed", good, func(*Config) {}, ""},
		{"one that somebody else signed", strange, func(*Config) {}, "unknown authority"},
		{"the right name", good, func(c *Config) { c.Names = []string{"two", "one"} }, ""},
		{"a wrong name", good, func(c *Config) { c.Names = []string{"two"} }, "client certificate authentication failed"},
		{"the right host", good, func(c *Config) { c.Hosts = []string{"one.example"} }, ""},
		{"a wrong host", good, func(c *Config) { c.Hosts = []string{"two.example"} }, "client certificate authentication failed"},
		{"a revoked one", gone, func(c *Config) { c.Revoked = revoked }, "was revoked"},
		{"another than the revoked one", good, func(c *Config) { c.Revoked = revoked }, ""},
		{"one for this address", good, func(c *Config) { c.CheckAddress = true }, ""},
		{"one for another address", far, func(c *Config) { c.CheckAddress = true }, "certificate is valid for 192.0.2.1, not 127.0.0.1"},
		{"one without addresses", gone, func(c *Config) { c.CheckAddress = true }, ""},
		{"one for another address, unchecked", far, func(*Config) {}, ""},
		{"one for this host", pair(ca.Issue("named", "localhost")), checkAddress, ""},
		{"one for another host", pair(ca.Issue("misnamed", "other.invalid")), checkAddress, "does not match any of DNSNames"},
		{"a wildcard for this host", pair(ca.Issue("wild", "*host")), checkAddress, ""},
		{"a wildcard for other hosts", pair(ca.Issue("foreign", "*.other.invalid")), checkAddress, "does not match any of DNSNames"},
		{"one revoked in PEM", gone, func(c *Config) { c.Revoked = asPEM(t, revoked) }, "was revoked"},
		{"a separate client certificate", separate, func(*Config) {}, ""},
	} {
		server := base
		test.change(&server)
		test.client.CA = ca.File
		err, _ := shake(t, keep(t, server), keep(t, test.client))
		if (err == nil) != (test.err == "") || err != nil && !strings.Contains(err.Error(), test.err) {
			t.Errorf("%s: %v, want %q", test.what, err, test.err)
		}
	}
}

func TestClientWithoutACertificate(t *testing.T) {
	ca := tlstest.New(t)
	cert, key := ca.Issue("server", "localhost")
	for name, test := range map[string]struct {
		server   Config
		admitted bool
	}{
		"no check": {Config{Cert: cert, Key: key, CheckAddress: true}, true},
		"a CA":     {Config{Cert: cert, Key: key, CA: ca.File}, false},
		"required": {Config{Cert: cert, Key: key, RequireCert: true}, false},
	} {
		client := keep(t, Config{Cert: cert, Key: key, CA: ca.File}).Client()
		client.GetClientCertificate = nil
		if err, _ := shakeWith(t, keep(t, test.server), client); (err == nil) != test.admitted {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestClientChecksTheServer(t *testing.T) {
	ca := tlstest.New(t)
	pair := func(cert, key string) Config { return Config{Cert: cert, Key: key} }
	client := pair(ca.Issue("client"))
	good := pair(ca.Issue("member", "localhost"))
	misnamed := pair(ca.Issue("outsider", "localhost"))
	elsewhere := pair(ca.Issue("elsewhere", "other.invalid"))
	gone := pair(ca.Issue("gone", "localhost"))
	client.CA, client.Revoked, client.Names = ca.File, ca.Revoke(), []string{"member", "elsewhere", "gone"}
	for want, server := range map[string]Config{"<nil>": good, "authentication failed": misnamed, "not localhost": elsewhere, "was revoked": gone} {
		if _, err := shake(t, keep(t, server), keep(t, client)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestVersionsAndCiphersAreLimited(t *testing.T) {
	ca := tlstest.New(t)
	cert, key := ca.Issue("a", "localhost")
	limited := func(lowest, highest string, ciphers ...string) *Keeper {
		minVersion, errMin := Version(lowest)
		maxVersion, errMax := Version(highest)
		suites, errSuites := CipherSuites(ciphers)
		if err := errors.Join(errMin, errMax, errSuites); err != nil {
			t.Fatal(err)
		}
		return keep(t, Config{Cert: cert, Key: key, CA: ca.File, MinVersion: minVersion, MaxVersion: maxVersion, CipherSuites: suites})
	}
	const aes, chacha = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305"
	client := limited("", "TLS1.2", aes)
	for want, server := range map[string]*Keeper{
		"<nil>": limited("TLS1.2", "", aes), "unsupported versions": limited("TLS1.3", ""), "no cipher suite": limited("", "", chacha),
	} {
		if err, _ := shake(t, server, client); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// What was replaced counts from the next connection on, on both sides.
func TestReplaced(t *testing.T) {
	old, new := tlstest.New(t), tlstest.New(t)
	config := Config{CA: old.File}
	config.Cert, config.Key = old.Issue("localhost", "localhost")
	server, client := keep(t, config), keep(t, config)
	if err, clientErr := shake(t, server, client); err != nil || clientErr != nil {
		t.Fatal(err, clientErr)
	}
	lookAgain := func() { server.files.looked, client.files.looked = time.Time{}, time.Time{} }
	replace := func(path, with string) {
		text, err := os.ReadFile(with)
		if err == nil {
			err = os.WriteFile(path, text, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		lookAgain()
	}
	cert, key := new.Issue("localhost", "localhost", "a.name.that.makes.it.longer")
	replace(config.Key, key) // which does not fit the certificate
	if err, clientErr := shake(t, server, client); err != nil || clientErr != nil {
		t.Error("while the files do not fit: ", err, clientErr)
	}
	replace(config.Cert, cert)
	if _, err := shake(t, server, client); err == nil || !strings.Contains(err.Error(), "unknown authority") {
		t.Error("after the certificate, before the authority: ", err)
	}
	replace(config.CA, new.File)
	if err, clientErr := shake(t, server, client); err != nil || clientErr != nil {
		t.Error("after all was replaced: ", err, clientErr)
	}
}

func TestSelfSigned(t *testing.T) {
	dir, now, year := t.TempDir()+"/new", time.Now(), 365*24*time.Hour
	made := func(at time.Time) string {
		config, err := SelfSigned(dir, []string{"127.0.0.1", "localhost"}, year, at)
		if err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(config.Cert)
		if err != nil {
			t.Fatal(err)
		}
		k := keep(t, config)
		if err, clientErr := shake(t, k, k); err != nil || clientErr != nil {
			t.Error(err, clientErr)
		}
		return string(text)
	}
	first := made(now)
	if made(now.Add(year/2)) != first {
		t.Error("a certificate that is good for half a year was replaced")
	}
	if made(now.Add(year*19/20)) == first {
		t.Error("a certificate that ends soon was not replaced")
	}
	if err := os.WriteFile(dir+"/cert.pem", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	made(now)
	if err := os.Remove(dir + "/key.pem"); err != nil {
		t.Fatal(err)
	}
	made(now)
}

func TestRefused(t *testing.T) {
	ca := tlstest.New(t)
	cert, key := ca.Issue("a")
	_, otherKey := ca.Issue("b")
	for _, test := range []struct {
		config Config
		err    string
	}{
		{Config{Cert: cert}, "both needed"},
		{Config{Cert: cert, Key: key, ClientKey: key}, "both needed"},
		{Config{Cert: cert, Key: otherKey}, "private key does not match public key"},
		{Config{Cert: cert, Key: key, CA: key}, "cannot find a PEM certificate in"},
		{Config{Cert: cert, Key: key, CA: "/no/such"}, "no such file"},
		{Config{Cert: cert, Key: key, Revoked: key}, "cannot read the certificate revocation list"},
		{Config{Cert: cert, Key: key, Names: []string{"a"}, Hosts: []string{"a"}}, "mutually exclusive"},
	} {
		if _, err := New(test.config, nil); err == nil || !strings.Contains(err.Error(), test.err) {
			t.Errorf("%+v: %v", test.config, err)
		}
	}
	if _, err := CipherSuites([]string{"NULL"}); err == nil {
		t.Error("took a cipher that does not exist")
	}
}
