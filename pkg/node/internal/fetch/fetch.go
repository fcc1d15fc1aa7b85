// Package fetch downloads over HTTP during provisioning, when the network may not be up yet.
package fetch

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/vincent-petithory/dataurl"
	"golang.org/x/net/http/httpproxy"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/node/config"
)

// ErrNotFound is HTTP status 404.
var ErrNotFound = errors.New("404 Not Found")

// ErrForbidden is HTTP status 403.
var ErrForbidden = errors.New("403 Forbidden")

// ErrUnauthorized is HTTP status 401.
var ErrUnauthorized = errors.New("401 Unauthorized")

// A Client retries network errors and server errors until its timeout.
type Client struct {
	Timeout     time.Duration // for one download, unless the request has its own
	NoRedirects bool
	Retrying    func(error) // called between attempts; may be nil
	Temporary   []int       // more HTTP statuses that are worth another attempt
}

// Do returns the body of a successful response. Errors hold neither the URL's credentials
// nor its query, because they are shown on the console.
func (c Client) Do(ctx context.Context, method string, r config.Request) ([]byte, error) {
	if scheme, rest, _ := strings.Cut(r.URL, ":"); strings.EqualFold(scheme, "data") {
		decoded, err := dataurl.DecodeString("data:" + rest)
		if err != nil { // which may quote the content
			return nil, errors.New("cannot decode the data: URL")
		}
		return config.ReadAll(bytes.NewReader(decoded.Data), r.Limit)
	}
	return c.Send(ctx, method, r, nil)
}

// Send is Do for a request with a body, which it may send several times.
func (c Client) Send(ctx context.Context, method string, r config.Request, content []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, seconds(r.Timeouts.HTTPTotal, c.Timeout))
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, r.URL, bytes.NewReader(content))
	if err != nil || request.URL.Host == "" || !slices.Contains([]string{"http", "https"}, request.URL.Scheme) {
		return nil, errors.New("expected an http or https URL")
	}
	if r.Header != nil {
		request.Header, request.Host = r.Header, r.Header.Get("Host")
	}
	client := &http.Client{Transport: transport(r.Transport), CheckRedirect: c.redirect}
	for pause := 100 * time.Millisecond; ; pause = min(2*pause, 3*time.Second) {
		request.Body, _ = request.GetBody() // of bytes in memory, so it cannot fail
		body, retry, err := c.attempt(client, request, r.Limit)
		if err == nil {
			return body, nil
		}
		err = fmt.Errorf("cannot fetch %s://%s%s: %w", request.URL.Scheme, request.URL.Host, request.URL.Path, err)
		if !retry {
			return nil, err
		}
		if !clock.Sleep(ctx, pause) {
			return nil, err
		}
		if c.Retrying != nil {
			c.Retrying(err)
		}
	}
}

// Head returns the header of a response of any status. It tries once and follows no redirect.
func (c Client) Head(ctx context.Context, r config.Request) (http.Header, error) {
	ctx, cancel := context.WithTimeout(ctx, seconds(r.Timeouts.HTTPTotal, c.Timeout))
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, r.URL, nil)
	if err != nil {
		return nil, err
	}
	response, err := transport(r.Transport).RoundTrip(request)
	if err != nil {
		return nil, fmt.Errorf("cannot reach %s: %w", request.URL.Host, err)
	}
	_ = response.Body.Close()
	return response.Header, nil
}

func (c Client) attempt(client *http.Client, request *http.Request, limit int) (body []byte, retry bool, err error) {
	response, err := client.Do(request)
	if err != nil {
		// A certificate that is not valid yet may become so when NTP sets the clock.
		_, untrusted := errors.AsType[x509.UnknownAuthorityError](err)
		return nil, !untrusted, errors.Unwrap(err) // a *url.Error, which repeats the URL
	}
	defer func() { _ = response.Body.Close() }()
	status := response.StatusCode
	if status >= 500 || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout || slices.Contains(c.Temporary, status) {
		return nil, true, errors.New(response.Status)
	}
	switch status {
	case http.StatusOK, http.StatusNoContent:
		body, err = config.ReadAll(response.Body, limit)
		return body, len(body) <= limit, err
	case http.StatusNotFound:
		return nil, false, ErrNotFound
	case http.StatusForbidden:
		return nil, false, ErrForbidden
	case http.StatusUnauthorized:
		return nil, false, ErrUnauthorized
	}
	return nil, false, errors.New(response.Status)
}

// redirect drops the config's headers, as Ignition does, and never leaves TLS.
func (c Client) redirect(next *http.Request, via []*http.Request) error {
	leavesTLS := via[0].URL.Scheme == "https" && next.URL.Scheme != "https"
	if c.NoRedirects || len(via) >= 10 || leavesTLS {
		return http.ErrUseLastResponse
	}
	clear(next.Header)
	return nil
}

func transport(t config.Transport) *http.Transport {
	var proxy httpproxy.Config
	if t.Proxy.HTTPProxy != nil {
		proxy.HTTPProxy, proxy.HTTPSProxy = *t.Proxy.HTTPProxy, *t.Proxy.HTTPProxy
	}
	if t.Proxy.HTTPSProxy != nil {
		proxy.HTTPSProxy = *t.Proxy.HTTPSProxy
	}
	for _, host := range t.Proxy.NoProxy {
		proxy.NoProxy += string(host) + ","
	}
	var roots *x509.CertPool
	if len(t.CAs) > 0 {
		roots, _ = x509.SystemCertPool()
		if roots == nil {
			roots = x509.NewCertPool()
		}
		roots.AppendCertsFromPEM(t.CAs)
	}
	return &http.Transport{
		Proxy:                 func(r *http.Request) (*url.URL, error) { return proxy.ProxyFunc()(r.URL) },
		DialContext:           (&net.Dialer{Timeout: 15 * time.Second}).DialContext,
		TLSClientConfig:       &tls.Config{RootCAs: roots},
		TLSHandshakeTimeout:   30 * time.Second,
		ResponseHeaderTimeout: seconds(t.Timeouts.HTTPResponseHeaders, 10*time.Second),
		DisableKeepAlives:     true,
		DisableCompression:    true,
	}
}

// seconds reads one of Ignition's timeouts, where 0 means none.
func seconds(given *int, fallback time.Duration) time.Duration {
	const day = 24 * 60 * 60
	switch {
	case given == nil:
		return fallback
	case *given <= 0 || *given > day:
		return day * time.Second
	}
	return time.Duration(*given) * time.Second
}
