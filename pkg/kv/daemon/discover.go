package daemon

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/kv/config"
	"github.com/corebox-os/corebox/pkg/kv/internal/discovery"
)

// firstMembers returns who begins the cluster, as --initial-cluster has it.
func (s *service) firstMembers(ctx context.Context) (string, error) {
	c, d := s.config, s.config.Discovery
	self := lists.Map(c.AdvertisePeer.Strings(), func(u string) string { return c.Name + "=" + u })
	switch {
	case d.URL != "":
		transport := &http.Transport{Proxy: http.ProxyFromEnvironment}
		if d.Proxy != "" {
			proxy, err := url.Parse(d.Proxy)
			if err != nil {
				return "", fmt.Errorf("cannot use the proxy %s: %w", d.Proxy, err)
			}
			transport.Proxy = http.ProxyURL(proxy)
		}
		return discovery.Join(ctx, &http.Client{Transport: transport}, d.URL, strings.Join(self, ","), s.log)
	case len(d.Endpoints) > 0:
		store, err := s.discoveryStore(&d)
		if err != nil {
			return "", err
		}
		return discovery.JoinToken(ctx, store, d.Token, strings.Join(self, ","), s.log)
	case d.Domain != "":
		return discovery.Records(ctx, net.DefaultResolver, d.Domain, d.Service, c.Name, c.AdvertisePeer.Strings())
	}
	return c.InitialCluster, nil
}

// discoveryStore says how to reach the store that knows a token.
func (s *service) discoveryStore(d *config.Discovery) (discovery.Store, error) {
	store := discovery.Store{
		Endpoints: d.Endpoints, User: d.User, Password: d.Password, Timeout: d.Request,
		DialTimeout: d.Dial, KeepaliveTime: d.Keepalive, KeepaliveTimeout: d.KeepaliveExpire,
	}
	if name, password, ok := strings.Cut(d.User, ":"); ok && d.Password == "" {
		store.User, store.Password = name, password
	}
	if d.Insecure && d.Cert == "" && d.CA == "" {
		return store, nil
	}
	var err error
	store.TLS, err = discoveryTLS(d)
	if err != nil {
		return store, fmt.Errorf("cannot use the certificates for discovery: %w", err)
	}
	return store, nil
}

// discoveryTLS leaves the verification to crypto/tls, which also checks an endpoint's IP address.
func discoveryTLS(d *config.Discovery) (*tls.Config, error) {
	secure := &tls.Config{InsecureSkipVerify: d.SkipVerify}
	if d.Cert != "" || d.Key != "" {
		pair, err := tls.LoadX509KeyPair(d.Cert, d.Key)
		if err != nil {
			return nil, err
		}
		secure.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	if d.CA == "" {
		return secure, nil
	}
	text, err := os.ReadFile(d.CA)
	if err != nil {
		return nil, err
	}
	secure.RootCAs = x509.NewCertPool()
	if !secure.RootCAs.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("cannot find a PEM certificate in %s", d.CA)
	}
	return secure, nil
}
