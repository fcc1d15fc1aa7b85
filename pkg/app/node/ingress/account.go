package ingress

import (
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"time"

	"golang.org/x/crypto/acme"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// An account is the ACME account that all proxies share.
type account struct {
	project.ACME
	key        *ecdsa.PrivateKey
	thumbprint string
	// isRehearsal says that the ACME server is never called, and that Caddy's own CA takes its place.
	isRehearsal bool
}

func accountOf(s project.Service) (a account, err error) {
	a.ACME, err = s.ACME()
	if err != nil {
		return a, err
	}
	block, _ := pem.Decode([]byte(a.AccountKey))
	if block == nil {
		return a, errors.New("the ACME account has no key")
	}
	a.key, err = x509.ParseECPrivateKey(block.Bytes)
	if err != nil {
		return a, fmt.Errorf("cannot read the key of the ACME account: %w", err)
	}
	a.thumbprint, err = acme.JWKThumbprint(a.key.Public())
	return a, err
}

// register creates the account, which Caddy only looks up. The node remembers that, so a boot does not wait for the server.
func (p *proxy) register(ctx context.Context) {
	mark := p.project().Path("registered." + p.account.thumbprint)
	if p.account.isRehearsal || !modified(mark).IsZero() || time.Now().Before(p.registerAt) {
		return
	}
	p.registration = p.account.create(ctx)
	p.registerAt = time.Now().Add(patience)
	if p.registration == nil {
		p.registration = atomicfile.Write(mark, nil, 0o600)
	}
}

func (a account) create(ctx context.Context) error {
	if a.isRehearsal {
		return nil
	}
	trust := new(tls.Config)
	if a.Roots != "" {
		trust.RootCAs = x509.NewCertPool()
		trust.RootCAs.AppendCertsFromPEM([]byte(a.Roots))
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	ca := acme.Client{Key: a.key, DirectoryURL: a.Directory, HTTPClient: &http.Client{Transport: &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}}}
	_, err := ca.Register(ctx, new(acme.Account), acme.AcceptTOS)
	if errors.Is(err, acme.ErrAccountAlreadyExists) {
		return nil
	}
	return err
}
