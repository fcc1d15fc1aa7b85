package wget

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

var errRedirects = errors.New("too many redirects")

// An impatientConn fails a read that gets nothing for too long.
type impatientConn struct {
	net.Conn
	timeout time.Duration
}

func (c impatientConn) Read(data []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(data)
}

func (t *tool) newClient() error {
	transport := &http.Transport{
		DisableCompression: true, // a .gz file stays one
		TLSClientConfig:    &tls.Config{InsecureSkipVerify: t.insecure},
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			conn, err := (&net.Dialer{Timeout: seconds(t.timeout)}).DialContext(ctx, t.network, address)
			if err != nil || t.timeout == 0 {
				return conn, err
			}
			return impatientConn{conn, seconds(t.timeout)}, nil
		},
	}
	if t.needsTLS13 {
		transport.TLSClientConfig.MinVersion = tls.VersionTLS13
	}
	if !t.noProxy {
		transport.Proxy = http.ProxyFromEnvironment
	}
	if t.ca != "" {
		text, err := os.ReadFile(t.ca)
		if err != nil {
			return cli.Cannot("read", t.ca, err)
		}
		pool, err := x509.SystemCertPool()
		if err != nil {
			pool = x509.NewCertPool()
		}
		if transport.TLSClientConfig.RootCAs = pool; !pool.AppendCertsFromPEM(text) {
			return fmt.Errorf("cannot find a PEM certificate in %s", t.ca)
		}
	}
	jar, err := cookiejar.New(nil)
	t.client = &http.Client{Transport: transport, Jar: jar, CheckRedirect: func(_ *http.Request, via []*http.Request) error {
		if len(via) > t.redirects {
			return errRedirects
		}
		return nil
	}}
	return err
}

func parseURL(text string) (*url.URL, error) {
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, errors.New("it is not an http or https URL")
	}
	return u, nil
}

// redact hides the password in a URL.
func redact(text string) string {
	if u, err := parseURL(text); err == nil {
		return u.Redacted()
	}
	return text
}

// request asks for a URL from an offset on.
func (t *tool) request(u *url.URL, offset int64) (*http.Response, error) {
	method := t.method
	if t.spider && method == http.MethodGet {
		method = http.MethodHead
	}
	r, err := http.NewRequest(method, u.String(), nil)
	if err != nil {
		return nil, err
	}
	if t.body.Size > 0 {
		r.Body, r.ContentLength = t.body.Open(), t.body.Size
		r.GetBody = func() (io.ReadCloser, error) { return t.body.Open(), nil } // for a redirect
	}
	r.Header.Set("User-Agent", t.agent)
	r.Header.Set("Accept", "*/*")
	if method == http.MethodPost {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if t.user != "" {
		r.SetBasicAuth(t.user, t.password)
	}
	if offset > 0 {
		r.Header.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	maps.Copy(r.Header, t.header)
	r.Host = cmp.Or(t.header.Get("Host"), r.Host)
	response, err := t.client.Do(r)
	if err != nil {
		return nil, errors.Unwrap(err) // without the URL
	}
	if t.showResponse {
		var text strings.Builder
		_ = response.Header.Write(&text) // a builder does not fail
		lines := response.Proto + " " + response.Status + "\r\n" + strings.TrimSpace(text.String())
		_, _ = fmt.Fprintln(t.call.Err, "  "+strings.ReplaceAll(lines, "\r\n", "\n  "))
	}
	return response, nil
}

// classify gives an error of a request its exit code, and says whether to try again.
func (t *tool) classify(err error) (f *failure, retry bool) {
	switch {
	case errors.Is(err, errRedirects):
		return &failure{err, exitServer}, false
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return &failure{err, exitTLS}, false
	case errors.Is(err, syscall.ECONNREFUSED):
		return &failure{err, exitNetwork}, t.retryRefused
	}
	var network net.Error
	retry = errors.As(err, &network) && network.Timeout() || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
	return &failure{err, exitNetwork}, retry
}
