package remote

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

// The users for a token alone. GitHub, GitLab, Forgejo and Azure DevOps take any name.
const (
	defaultUser   = "git"
	bitbucketUser = "x-token-auth"
)

const maxRedirects = 5

type httpsSession struct {
	ctx      context.Context
	client   *http.Client
	header   http.Header
	base     string
	response io.ReadCloser // the last one
}

// login returns no user for a token alone.
func (r Repository) login() (user, token string) {
	user, token, hasUser := strings.Cut(r.credentialText(), ":")
	if !hasUser || token == "" {
		return "", user
	}
	return user, token
}

func basicLogin(user, token string) string {
	return base64.StdEncoding.EncodeToString([]byte(user + ":" + token))
}

func (r Repository) openHTTPS(ctx context.Context, l gitsource.Location, protocol string) (session, error) {
	if err := r.CheckCredential(); err != nil { // a private key must not be sent as a password
		return nil, err
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if r.Settings.CA != "" {
		config.RootCAs = x509.NewCertPool()
		config.RootCAs.AppendCertsFromPEM([]byte(r.Settings.CA)) // an empty pool trusts nobody
	}
	s := &httpsSession{
		ctx:    ctx,
		client: &http.Client{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config}, CheckRedirect: checkRedirect},
		header: http.Header{"User-Agent": {"git/2 (corebox)"}}, // some servers speak the protocol only to "git/"
		base:   "https://" + strings.TrimSuffix(l.Address, ":443") + l.Path,
	}
	if protocol != "" {
		s.header.Set("Git-Protocol", protocol)
	}
	final, err := s.greet(r.logins(l))
	if err != nil {
		s.close()
		return nil, err
	}
	s.base = "https://" + final.Host + strings.TrimSuffix(final.EscapedPath(), "/info/refs")
	return s, nil
}

// logins returns the basic logins to try, or only "". Bitbucket also runs under its customers' names.
func (r Repository) logins(l gitsource.Location) []string {
	switch user, token := r.login(); {
	case token == "":
		return []string{""}
	case user != "":
		return []string{basicLogin(user, token)}
	case l.Address == "bitbucket.org:443":
		return []string{basicLogin(bitbucketUser, token)}
	default:
		return []string{basicLogin(defaultUser, token), basicLogin(bitbucketUser, token)}
	}
}

// greet keeps the first login that the server knows, and returns the URL that has responded.
func (s *httpsSession) greet(logins []string) (final *url.URL, err error) {
	for _, login := range logins {
		if login != "" {
			s.header.Set("Authorization", "Basic "+login)
		}
		final, err = s.send(http.MethodGet, "/info/refs?service=git-upload-pack", "", "advertisement")
		if refused, _ := errors.AsType[refusal](err); refused.status != http.StatusUnauthorized {
			break
		}
	}
	return final, err
}

// checkRedirect keeps the token with its server, and the configs encrypted. It names no path, which may have a token.
func checkRedirect(next *http.Request, earlier []*http.Request) error {
	server := func(u *url.URL) string { return strings.TrimSuffix(u.Host, ":443") }
	switch {
	case next.URL.Scheme != "https":
		return errors.New("the server redirects to plain HTTP, which is refused")
	case server(next.URL) != server(earlier[0].URL):
		return fmt.Errorf("the server redirects to %s; if the repository has moved there, follow its new URL", next.URL.Host)
	case len(earlier) > maxRedirects:
		return errors.New("the server redirects too often")
	}
	return nil
}

// send returns the URL that has responded. kind ends the type that the response must have.
func (s *httpsSession) send(method, path, body, kind string) (*url.URL, error) {
	s.closeResponse()
	request, err := http.NewRequestWithContext(s.ctx, method, s.base+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = s.header.Clone()
	if body != "" {
		request.Header.Set("Content-Type", "application/x-git-upload-pack-request")
	}
	response, err := s.client.Do(request)
	if err != nil {
		return nil, explainHTTPS(err)
	}
	s.response = response.Body
	if response.StatusCode != http.StatusOK {
		return nil, refusalOf(response, time.Now())
	}
	if !strings.HasPrefix(response.Header.Get("Content-Type"), "application/x-git-upload-pack-"+kind) {
		return nil, errNotGit
	}
	return response.Request.URL, nil
}

// explainHTTPS leaves out the URL, which a redirect may have given a token.
func explainHTTPS(err error) error {
	if withURL, is := errors.AsType[*url.Error](err); is {
		err = withURL.Err
	}
	if _, is := errors.AsType[x509.UnknownAuthorityError](err); is {
		return errors.New("the server's certificate is from an unknown CA; if that is your own, give it with --ca")
	}
	return err
}

// withoutLocalAddress returns the same text for the same failure, so that a poll that fails again writes nothing.
func withoutLocalAddress(err error) string {
	text := err.Error()
	if lookup, is := errors.AsType[*net.DNSError](err); is && lookup.IsNotFound {
		return "DNS does not know " + lookup.Name
	} else if is {
		return "DNS gives no response for " + lookup.Name
	}
	if op, is := errors.AsType[*net.OpError](err); is {
		return strings.Replace(text, op.Error(), op.Err.Error(), 1)
	}
	return text
}

func (s *httpsSession) greeting() io.Reader { return io.LimitReader(s.response, maxResponse) }

func (s *httpsSession) ask(request string) (io.Reader, error) {
	if _, err := s.send(http.MethodPost, "/git-upload-pack", request, "result"); err != nil {
		return nil, err
	}
	return io.LimitReader(s.response, maxResponse), nil
}

func (s *httpsSession) closeResponse() {
	if s.response != nil {
		_ = s.response.Close() // it was only read
	}
}

func (s *httpsSession) close() {
	s.closeResponse()
	s.client.CloseIdleConnections()
}
