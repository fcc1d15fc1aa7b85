package source

import (
	"context"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

const (
	bucketHost      = "b.s3.amazonaws.com"
	regionalHost    = "b.s3.eu-west-1.amazonaws.com"
	accessPointHost = "p-111122223333.s3-accesspoint.eu-west-1.amazonaws.com"
	gcsHost         = "storage.googleapis.com"
)

// isSigned checks a request as S3 does, by AWS Signature Version 4.
func isSigned(r *http.Request) bool {
	const signedHeaders = "host;x-amz-content-sha256;x-amz-date;x-amz-security-token"
	date, content := r.Header.Get("X-Amz-Date"), r.Header.Get("X-Amz-Content-Sha256")
	day, _, _ := strings.Cut(date, "T")
	scope := day + "/eu-west-1/s3/aws4_request"
	canonical := strings.Join([]string{
		r.Method, r.URL.EscapedPath(), r.URL.RawQuery,
		"host:" + r.Host, "x-amz-content-sha256:" + content, "x-amz-date:" + date, "x-amz-security-token:session", "",
		signedHeaders, content,
	}, "\n")
	key := []byte("AWS4secret")
	for _, text := range append(strings.Split(scope, "/"), fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", date, scope, sha256.Sum256([]byte(canonical)))) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(text))
		key = mac.Sum(nil)
	}
	want := fmt.Sprintf("AWS4-HMAC-SHA256 Credential=id/%s, SignedHeaders=%s, Signature=%x", scope, signedHeaders, key)
	return r.Header.Get("Authorization") == want && r.Header.Get("X-Amz-Security-Token") == "session"
}

// serveObjects imitates both stores. An object's content is its path and query.
func serveObjects(w http.ResponseWriter, r *http.Request) {
	public := strings.HasSuffix(r.URL.Path, "/public") && r.Header.Get("Authorization") == ""
	inRegion := r.Host == regionalHost || r.Host == accessPointHost
	hasToken := r.Host == gcsHost && r.Header.Get("Authorization") == "Bearer token"
	switch {
	case r.Method == http.MethodHead && r.Host == bucketHost:
		w.Header().Set("X-Amz-Bucket-Region", "eu-west-1")
		w.WriteHeader(http.StatusForbidden)
	case r.URL.Path == "/moved" && isSigned(r):
		http.Redirect(w, r, "https://"+gcsHost+"/public", http.StatusFound) // which wants no credentials
	case public, hasToken, inRegion && isSigned(r):
		_, _ = io.WriteString(w, r.RequestURI)
	default:
		w.WriteHeader(http.StatusForbidden)
	}
}

// objectStores returns the section of a config whose proxy leads every host to serveObjects, on loopback.
func objectStores(t *testing.T) string {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour),
		DNSNames: []string{bucketHost, regionalHost, accessPointHost, gcsHost},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	store := httptest.NewUnstartedServer(http.HandlerFunc(serveObjects))
	store.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	store.StartTLS()
	t.Cleanup(store.Close)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer func() { _ = client.Close() }()
		server, err := net.Dial("tcp", store.Listener.Addr().String())
		if err != nil {
			t.Error(err)
			return
		}
		defer func() { _ = server.Close() }()
		_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(server, client) }()
		_, _ = io.Copy(client, server)
	}))
	t.Cleanup(proxy.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	return fmt.Sprintf("ignition: {proxy: {https_proxy: %q}, security: {tls: {certificate_authorities: [{inline: %q}]}}}\n", proxy.URL, ca)
}

func TestPrivateObjects(t *testing.T) {
	const roles, accessPoint = "/latest/meta-data/iam/security-credentials/", "arn:aws:s3:eu-west-1:111122223333:accesspoint/p/object/a/b"
	onEC2 := files("proc/cmdline", "ignition.platform.id=aws")
	ec2 := serving(t, onEC2, roles, "web\n", roles+"web", `{"AccessKeyId": "id", "SecretAccessKey": "secret", "Token": "session"}`)
	gce := serving(t, files("proc/cmdline", "ignition.platform.id=gcp"), "/computeMetadata/v1/instance/service-accounts/default/token", `{"access_token": "token"}`)
	elsewhere := host(t, files(), func(http.ResponseWriter, *http.Request) { t.Error("a request for metadata outside a cloud") })
	header := "variant: fcos\nversion: 1.5.0\n" + objectStores(t)
	for _, test := range []struct {
		host         Host
		source, want string
	}{
		{ec2, "s3://b/a%20b+c?versionId=1", "/a%20b%2Bc?versionId=1"},
		{ec2, "arn:aws:s3:::b/a", "/a"},
		{ec2, accessPoint, "/a/b"},
		{ec2, "s3://b/public", "/public"},
		{ec2, "s3://b/moved", "/public"},
		{ec2, "https://" + regionalHost + "/a", "403 Forbidden"},
		{ec2, "gs://b/a", "only a node on GCE"},
		{serving(t, onEC2), "s3://b/a", "has no IAM role"},
		{gce, "gs://b/a", "/b/a"},
		{gce, "s3://b/a", "only a node on EC2"},
		{elsewhere, "gs://b/public", "/b/public"},
		{elsewhere, accessPoint, "only a node on EC2"},
	} {
		var report document.Report
		options := config.Options{Fetch: func(r config.Request) ([]byte, error) { return test.host.Fetch(context.Background(), r) }}
		c := config.Load("f", []byte(header+"storage: {files: [{path: /etc/a, contents: {source: '"+test.source+"'}}]}"), options, &report)
		fetched := string(c.Contents["/etc/a"]) == test.want && !report.Failed()
		refused := test.want[0] != '/' && strings.Contains(report.String(), test.want)
		if !fetched && !refused {
			t.Errorf("%s: got %q, want %q\n%s", test.source, c.Contents["/etc/a"], test.want, &report)
		}
	}
}
