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
	"slices"
	"time"

	"golang.org/x/crypto/acme"

	"github.com/corebox-os/corebox/pkg/atomicfile"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// An account is the one that all proxies have with the ACME server.
type account struct {
	project.ACME
	key        *ecdsa.PrivateKey
	thumbprint string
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
	if !modified(mark).IsZero() || time.Now().Before(p.registerAt) {
		return
	}
	p.registration = p.account.create(ctx)
	p.registerAt = time.Now().Add(patience)
	if p.registration == nil {
		p.registration = atomicfile.Write(mark, nil, 0o600)
	}
}

func (a account) create(ctx context.Context) error {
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

// delay lets the proxies order a new name one after the other. A CA may give equal orders of one
// account the same ID, and then only one of them succeeds.
func (p *proxy) delay(members []member) time.Duration {
	const turn = 8 * time.Second
	proxies := slices.DeleteFunc(slices.Clone(members), func(m member) bool { return !m.isProxy })
	rank := slices.IndexFunc(proxies, func(m member) bool { return m.Name == p.Node })
	return turn * time.Duration(max(rank, 0))
}

// holdBack marks the sites whose order would fail now, because Caddy would then wait for minutes.
func (p *proxy) holdBack(sites []site, members []member, now time.Time) {
	orderAt := map[string]time.Time{}
	for i, s := range sites {
		at, isKnown := p.orderAt[s.Host]
		if !isKnown && p.orderAt != nil { // the names of the first round may have their certificates
			at = now.Add(p.delay(members))
		}
		orderAt[s.Host] = at
		sites[i].waits = p.registration != nil || now.Before(at)
	}
	p.orderAt = orderAt
}
