package agent

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWindowFollowsTheTimeZone(t *testing.T) {
	const tokyo = "/usr/share/zoneinfo/Asia/Tokyo"
	w := newWorld(t)
	w.publish("2")
	opens := time.Now().In(time.FixedZone("JST", 9*3600)).Add(-time.Hour)
	n := w.node("a", "REBOOT_STRATEGY=window REBOOT_WINDOW="+opens.Format("15:04")+" 2h")
	n.await("^waiting: outside the reboot window")
	require.NoError(t, os.Symlink(tokyo, n.dir+"/etc/localtime"))
	n.updatesTo("2")
}

func encodePEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

// clientCertificate returns a self-signed certificate, and its key in PEM format.
func clientCertificate(t *testing.T) (*x509.Certificate, string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	certificate, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	return certificate, encodePEM("PRIVATE KEY", keyDER)
}

// serveTLS returns the repository's URL and its CA. clients is nil if it needs no certificate.
func (w *world) serveTLS(clients *x509.CertPool) (url, ca string) {
	server := httptest.NewUnstartedServer(http.FileServer(http.Dir(w.repo.Dir)))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	if clients != nil {
		server.TLS = &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: clients}
	}
	server.StartTLS()
	w.t.Cleanup(server.Close)
	return server.URL, encodePEM("CERTIFICATE", server.Certificate().Raw)
}

func TestCABundleIsFollowed(t *testing.T) {
	w := newWorld(t)
	url, ca := w.serveTLS(nil)
	n := w.node("a", "REPOSITORY="+url)
	n.await("unknown authority")
	n.write("etc/ssl/certs/company.pem", ca, 0o644)
	n.await("^idle: up to date")
	n.remove("etc/ssl/certs/company.pem")
	n.await("unknown authority")
}

func TestPrivateCAAndClientCertificate(t *testing.T) {
	w := newWorld(t)
	w.publish("2")
	certificate, key := clientCertificate(t)
	clients := x509.NewCertPool()
	clients.AddCert(certificate)
	url, ca := w.serveTLS(clients)
	n := w.node("a", "UPDATES=off")
	n.configure(fmt.Sprintf("REPOSITORY=%s TLS_CACERT=%s/ca.pem TLS_CERT=%[2]s/cert.pem TLS_KEY=%[2]s/key.pem", url, n.dir))
	n.await("cannot read TLS_CACERT")
	n.write("ca.pem", "no certificate", 0o644)
	n.await("cannot use TLS_CACERT")
	n.write("ca.pem", ca, 0o644)
	n.await("cannot use TLS_CERT and TLS_KEY")

	stranger, strangersKey := clientCertificate(t)
	n.write("cert.pem", encodePEM("CERTIFICATE", stranger.Raw), 0o644)
	n.write("key.pem", strangersKey, 0o600)
	n.await("remote error|connection reset|broken pipe")
	n.write("cert.pem", encodePEM("CERTIFICATE", certificate.Raw), 0o644)
	n.write("key.pem", key, 0o600)
	n.updatesTo("2")
}
