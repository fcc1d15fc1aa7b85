package daemonconfig

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func withFlags(t *testing.T, flags ...string) *Config {
	t.Helper()
	c := New()
	for _, f := range c.Flags() {
		for _, given := range flags {
			if name, value, _ := strings.Cut(given, "="); name == f.Name {
				if err := f.Set(value); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	return c
}

func TestWhoMayConnect(t *testing.T) {
	for _, test := range []struct{ flags, file, want string }{
		{"", `{"tls": true}`, "tls true verify true"},
		{"", `{"tls": true, "tlsverify": false}`, "tls true verify false"},
		{"", `{"tlsverify": false, "tls": false}`, "tls true verify false"},
		{"", `{"tlsverify": true}`, "tls true verify true"},
		{"", `{"tls": false}`, "tls false verify false"},
		{"tls", `{}`, "tls true verify false"},
		{"tlsverify", `{}`, "tls true verify true"},
		{"", `{"hosts": ["unix://", "tcp://:2376", "tcp://192.0.2.1", "tcp://[::1]"]}`, "[unix:///run/docker.sock tcp://localhost:2376 tcp://192.0.2.1:2375 tcp://[::1]:2375]"},
		{"host=tcp://:2375", `{}`, "http://:2375 has no authentication"},
		{"host=fd://", `{"group": "wheel"}`, "group is ignored"},
		{"", `{"hosts": ["tcp://"], "tlsverify": true}`, "TLS needs tlscert and tlskey"},
		{"", `{"hosts": ["ssh://node"]}`, "use unix://"},
	} {
		c := withFlags(t, test.flags)
		err := load(t, c, test.file)
		if got := fmt.Sprintln("tls", c.TLS.Enabled, "verify", c.TLS.Verify, c.Hosts, c.Engine.Warnings, err); !strings.Contains(got, test.want) {
			t.Errorf("%s %s: want %q in %s", test.flags, test.file, test.want, got)
		}
	}
}

// selfSigned returns a file with a certificate for localhost and its key.
func selfSigned(t *testing.T) string {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{DNSNames: []string{"localhost"}, NotAfter: time.Now().Add(time.Hour)}
	cert, certErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, keyErr := x509.MarshalPKCS8PrivateKey(key)
	file := filepath.Join(t.TempDir(), "pem")
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
	if err := errors.Join(certErr, keyErr, os.WriteFile(file, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestPassedSocketVerifiesClients(t *testing.T) {
	c := withFlags(t, "host=fd://")
	if err := load(t, c, fmt.Sprintf(`{"tls": true, "tlscacert": %q, "tlscert": %[1]q, "tlskey": %[1]q}`, selfSigned(t))); err != nil {
		t.Fatal(err)
	}
	passed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = passed.Close() }()
	listeners := []net.Listener{passed}
	own, err := c.TLS.server()
	if err := errors.Join(err, c.TLS.Secure(listeners)); err != nil {
		t.Fatal(err)
	}
	go func() {
		for conn, err := listeners[0].Accept(); err == nil; conn, err = listeners[0].Accept() {
			_, _ = io.WriteString(conn, "welcome")
			_ = conn.Close()
		}
	}()
	for want, certificates := range map[string][]tls.Certificate{"welcome": own.Certificates, "": nil} {
		conn, err := tls.Dial("tcp", passed.Addr().String(), &tls.Config{ServerName: "localhost", RootCAs: own.ClientCAs, Certificates: certificates})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(conn); string(got) != want {
			t.Errorf("with %d certificates: %q, %v", len(certificates), got, err)
		}
		_ = conn.Close()
	}
}

func TestRemapUsers(t *testing.T) {
	etc := t.TempDir()
	for name, text := range map[string]string{
		"passwd": "ann:x:1001:1001::/:\nbob:x:1002:1002::/:\n", "group": "ann:x:1001:\nstaff:x:50:\n",
		"subuid": "ann:200000:65536\n1002:300000:1000\nzero:0:65536\nhuge:4294967000:65536\n", "subgid": "ann:200000:65536\nstaff:400000:65536\n",
	} {
		if err := os.WriteFile(filepath.Join(etc, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const ann = "&{200000 65536} [] <nil>"
	for value, want := range map[string]string{
		"ann": ann, "ann:ann": ann, "1001": ann, "1001:1001": ann, "bob": "&{300000 1000} []", "default": "&{100000 65536} []",
		"ann:50": "subgid is ignored", "zero": "invalid range", "huge": "huge has no users", "eve": "eve has no users",
	} {
		c := New()
		err := c.remapUsers(etc, value)
		if got := fmt.Sprintln(c.Engine.Users, c.Engine.Warnings, err); !strings.Contains(got, want) {
			t.Errorf("%s: want %q in %s", value, want, got)
		}
	}
}
