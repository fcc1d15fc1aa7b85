package registry

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
)

func TestCertificateDirectory(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.TLS, server.Config.ErrorLog = &tls.Config{ClientAuth: tls.RequireAnyClientCert}, log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	c, host := Client{Certs: t.TempDir()}, server.Listener.Addr().String()
	write := func(host, file, kind string, content []byte) {
		t.Helper()
		if err := os.MkdirAll(filepath.Join(c.Certs, host), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(c.Certs, host, file), pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: content}), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(host, "ca.crt", "CERTIFICATE", server.Certificate().Raw)
	write(host, "me.cert", "CERTIFICATE", server.Certificate().Raw)
	if err := c.Login(t.Context(), host, nil); err == nil || !strings.Contains(err.Error(), "me.key") {
		t.Errorf("a certificate without its key: %v", err)
	}
	write(host, "me.key", "PRIVATE KEY", key)
	if err := c.Login(t.Context(), host, nil); err != nil {
		t.Error(err)
	}

	write("[::1]:5000", "ca.crt", "CERTIFICATE", server.Certificate().Raw)
	if config, err := c.tls("[::1]:5000"); err != nil || config.RootCAs == nil {
		t.Errorf("the CA of an IPv6 address was not read: %v", err)
	}
}

func TestHost(t *testing.T) {
	for _, address := range []string{"", "docker.io", "https://registry-1.docker.io", "https://index.docker.io/v1/"} {
		if got := Host(address); got != name.DefaultRegistry {
			t.Errorf("%q is %s", address, got)
		}
	}
}
