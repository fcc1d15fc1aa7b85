package agent

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/http/httpproxy"

	"github.com/corebox-os/corebox/pkg/update/config"
)

// client is the one HTTP client for repository, Omaha and FleetLock.
func (a *agent) client() *http.Client {
	if a.source.http != nil {
		return a.source.http
	}
	proxy := proxies(a.config, os.Getenv).ProxyFunc()
	a.source.http = &http.Client{Transport: &transport{proxy: proxy, files: a.config.TLS, caDir: a.hostPath("etc/ssl/certs")}}
	return a.source.http
}

// proxies prefers the settings to the environment. Unlike Go's own rules it knows ALL_PROXY, which
// is how update_engine and curl are given one proxy for everything.
func proxies(c config.Config, getenv func(string) string) *httpproxy.Config {
	variable := func(name string) string { return cmp.Or(getenv(name), getenv(strings.ToLower(name))) }
	return &httpproxy.Config{
		HTTPProxy:  cmp.Or(c.Proxy, variable("HTTP_PROXY"), variable("ALL_PROXY")),
		HTTPSProxy: cmp.Or(c.Proxy, variable("HTTPS_PROXY"), variable("ALL_PROXY")),
		NoProxy:    cmp.Or(c.NoProxy, variable("NO_PROXY")),
	}
}

// A transport follows changes of the certificate files. Go reads the system's CAs only once in
// the life of a process.
type transport struct {
	proxy func(*url.URL) (*url.URL, error)
	files config.TLS
	caDir string

	mu            sync.Mutex
	plain, secure *http.Transport
	fingerprint   string // of the files that secure was made from
}

func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	current, err := t.choose(r.URL)
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close() // as the contract of RoundTrip demands
		}
		return nil, err
	}
	return current.RoundTrip(r)
}

// choose spares a node that uses no TLS the memory for the CAs.
func (t *transport) choose(target *url.URL) (*http.Transport, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	proxy, _ := t.proxy(target) // the request reports the error
	secureProxy := proxy != nil && proxy.Scheme == "https"
	if target.Scheme != "https" && !secureProxy {
		if t.plain == nil {
			t.plain = t.newTransport(nil)
		}
		return t.plain, nil
	}
	systemCAs := t.systemCAs()
	current := fingerprint(slices.Concat(systemCAs, []string{t.files.CACert, t.files.Cert, t.files.Key}))
	if t.secure != nil && current == t.fingerprint {
		return t.secure, nil
	}
	settings, err := t.loadTLS(systemCAs)
	if err != nil {
		return nil, err
	}
	if t.secure != nil {
		t.secure.CloseIdleConnections()
	}
	t.secure, t.fingerprint = t.newTransport(settings), current
	return t.secure, nil
}

func (t *transport) newTransport(settings *tls.Config) *http.Transport {
	return &http.Transport{
		Proxy:           func(r *http.Request) (*url.URL, error) { return t.proxy(r.URL) },
		TLSClientConfig: settings, ForceAttemptHTTP2: true,
		IdleConnTimeout: 10 * time.Second, TLSHandshakeTimeout: time.Minute, DisableCompression: true,
	}
}

// systemCAs lists the files that Go's own verification would read on a node.
func (t *transport) systemCAs() []string {
	files := []string{cmp.Or(os.Getenv("SSL_CERT_FILE"), filepath.Join(t.caDir, "ca-certificates.crt"))}
	for _, dir := range filepath.SplitList(cmp.Or(os.Getenv("SSL_CERT_DIR"), t.caDir)) {
		entries, _ := os.ReadDir(dir) // a node may trust nothing but TLS_CACERT
		for _, entry := range entries {
			files = append(files, filepath.Join(dir, entry.Name()))
		}
	}
	slices.Sort(files)
	return slices.Compact(files)
}

func fingerprint(files []string) string {
	var text strings.Builder
	for _, file := range files {
		info, err := os.Stat(file)
		if err == nil {
			fmt.Fprintln(&text, file, info.Size(), info.ModTime().UnixNano())
		}
	}
	return text.String()
}

func (t *transport) loadTLS(systemCAs []string) (*tls.Config, error) {
	settings := &tls.Config{RootCAs: x509.NewCertPool()}
	for _, file := range systemCAs {
		text, _ := os.ReadFile(file) // one that cannot be read adds no CA
		settings.RootCAs.AppendCertsFromPEM(text)
	}
	if t.files.CACert != "" {
		text, err := os.ReadFile(t.files.CACert)
		if err != nil {
			return nil, fmt.Errorf("cannot read TLS_CACERT: %w", err)
		}
		if !settings.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("cannot use TLS_CACERT: %s holds no certificate in PEM format", t.files.CACert)
		}
	}
	if t.files.Cert != "" {
		pair, err := tls.LoadX509KeyPair(t.files.Cert, t.files.Key)
		if err != nil {
			return nil, fmt.Errorf("cannot use TLS_CERT and TLS_KEY: %w", err)
		}
		settings.Certificates = []tls.Certificate{pair}
	}
	return settings, nil
}
