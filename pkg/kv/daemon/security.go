package daemon

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/kv/config"
	"github.com/corebox-os/corebox/pkg/kv/tlsfile"
)

// security has the certificates, for clients and for the other members; nil where there is
// no TLS.
type security struct{ client, peer *tlsfile.Keeper }

func (s *service) secure() (err error) {
	c := s.config
	if s.client, err = s.keeper("client", &c.Client, append(c.ListenClient, c.ListenHTTP...)); err != nil {
		return err
	}
	if s.peer, err = s.keeper("peer", &c.Peer, c.ListenPeer); err != nil {
		return err
	}
	if u, found := lists.Find(append(c.ListenClient, c.ListenHTTP...), isSecure); found && s.client == nil {
		return fmt.Errorf("cannot listen on %s: TLS key/cert (--cert-file, --key-file) must be provided", u)
	}
	if slices.ContainsFunc(c.ListenMetrics, isSecure) && s.client == nil {
		return errors.New("client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url")
	}
	if u, found := lists.Find(c.ListenPeer, isSecure); found && s.peer == nil {
		return fmt.Errorf("cannot listen on %s: --peer-cert-file and --peer-key-file must be provided", u)
	}
	return nil
}

// keeper returns what is to be used for urls. It warns of options that these make useless.
func (s *service) keeper(name string, t *config.TLS, urls config.URLs) (*tlsfile.Keeper, error) {
	c := tlsfile.Config{
		Cert: t.Cert, Key: t.Key, ClientCert: t.ClientCert, ClientKey: t.ClientKey, CA: t.CA, Revoked: t.Revoked,
		RequireCert: t.RequireCert, Names: t.Names, Hosts: t.Hosts, CheckAddress: name == "peer" && !t.SkipHost,
	}
	for _, u := range urls {
		if t.RequireCert && !isSecure(u) {
			s.log.WithField("url", u.String()).Warn("client certificates are not checked here: the URL has no TLS")
		}
	}
	switch {
	case t.On():
		if t.Auto {
			s.log.Warnf("ignoring %s auto TLS since certs given", name)
		}
	case t.Auto:
		made, err := s.selfSigned(name, urls)
		if err != nil {
			return nil, err
		}
		c = made
	default:
		return nil, nil
	}
	for _, u := range urls {
		if _, shared := sharedAddress(u, urls); !isSecure(u) && t.On() && !shared {
			s.log.WithField("url", u.String()).Warn("scheme is http or unix while key and cert files are present; ignoring key and cert files")
		}
	}
	var err error
	if c.MinVersion, err = tlsfile.Version(s.config.MinVersion); err != nil {
		return nil, err
	}
	if c.MaxVersion, err = tlsfile.Version(s.config.MaxVersion); err != nil {
		return nil, err
	}
	if c.CipherSuites, err = tlsfile.CipherSuites(s.config.CipherSuites); err != nil {
		return nil, err
	}
	return tlsfile.New(c, s.log)
}

// selfSigned makes a certificate for the hosts of urls, or finds the one made before.
func (s *service) selfSigned(name string, urls config.URLs) (tlsfile.Config, error) {
	var hosts []string
	for _, u := range urls {
		if host := u.Hostname(); !isUnix(u) && host != "" {
			hosts = append(hosts, host)
		}
	}
	good := time.Duration(s.config.SelfSignedYears) * 365 * 24 * time.Hour
	return tlsfile.SelfSigned(filepath.Join(s.config.Dir, "fixtures", name), hosts, good, time.Now())
}
