package ingress

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/acme"

	"github.com/corebox-os/corebox/pkg/atomicfile"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// patience is how long a name may lack its certificate before that is a problem.
const patience = 30 * time.Second

// register creates the ACME account, which Caddy only looks up. The node remembers that, so a boot does not wait for the server.
func (p *proxy) register(ctx context.Context) {
	mark := p.project().Path(fmt.Sprintf("registered.%.8x", sha256.Sum256([]byte(p.account.Directory+p.account.AccountKey))))
	if !modified(mark).IsZero() || time.Now().Before(p.registerAt) {
		return
	}
	p.registration = createAccount(ctx, p.account)
	p.registerAt = time.Now().Add(patience)
	if p.registration == nil {
		p.registration = atomicfile.Write(mark, nil, 0o600)
	}
}

func createAccount(ctx context.Context, account project.ACME) error {
	block, _ := pem.Decode([]byte(account.AccountKey))
	if block == nil {
		return errors.New("its key is damaged")
	}
	key, err := x509.ParseECPrivateKey(block.Bytes)
	if err != nil {
		return err
	}
	trust := new(tls.Config)
	if account.Roots != "" {
		trust.RootCAs = x509.NewCertPool()
		trust.RootCAs.AppendCertsFromPEM([]byte(account.Roots))
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	ca := acme.Client{Key: key, DirectoryURL: account.Directory, HTTPClient: &http.Client{Transport: &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}}}
	_, err = ca.Register(ctx, new(acme.Account), acme.AcceptTOS)
	if errors.Is(err, acme.ErrAccountAlreadyExists) {
		return nil
	}
	return err
}

// check asks Caddy for each certificate as a client would. failure says why Caddy lacks its config.
func (p *proxy) check(ctx context.Context, sites []site, members []member, failure error) (all map[string]project.Certificate, pause time.Duration) {
	all, pause = map[string]project.Certificate{}, checkInterval
	missing, now := map[string]time.Time{}, time.Now()
	lookups, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for _, s := range sites {
		var c project.Certificate
		leaf, err := served(ctx, s.Host)
		symptom := "it has no certificate"
		if leaf == nil {
			missing[s.Host] = cmp.Or(p.missingSince[s.Host], now)
		} else {
			c.Expires, symptom = leaf.NotAfter, describeAge(leaf, now)
			pause = min(pause, max(tick, leaf.NotAfter.Sub(leaf.NotBefore)/20))
		}
		switch cause := cmp.Or(failure, err, s.refusal); {
		case leaf == nil && now.Sub(missing[s.Host]) < patience:
			pause = tick
		case cause != nil:
			c.Problem = cause.Error()
		case symptom != "":
			c.Problem = symptom + ": " + p.diagnose(lookups, s, members)
		}
		if c.Problem != "" {
			pause = min(pause, retryInterval)
		}
		all[s.Host] = c
	}
	p.missingSince = missing
	return all, pause
}

// served returns neither a certificate nor an error if Caddy has none for a name.
func served(ctx context.Context, host string) (*x509.Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	plain, err := new(net.Dialer).DialContext(ctx, "tcp", "127.0.0.1:443")
	if err != nil {
		return nil, errNotRunning
	}
	conn := tls.Client(plain, &tls.Config{ServerName: host, InsecureSkipVerify: true}) // it sends nothing, and the CA may be a private one
	defer func() { _ = conn.Close() }()
	if conn.HandshakeContext(ctx) != nil || conn.ConnectionState().PeerCertificates[0].VerifyHostname(host) != nil {
		return nil, nil
	}
	return conn.ConnectionState().PeerCertificates[0], nil
}

// describeAge returns "" until a quarter of the lifetime, or three weeks, are left. Caddy renews at a third.
func describeAge(leaf *x509.Certificate, now time.Time) string {
	if leaf.NotAfter.Sub(now) > min(leaf.NotAfter.Sub(leaf.NotBefore)/4, 21*24*time.Hour) {
		return ""
	}
	return "its certificate was not renewed, and ends at " + leaf.NotAfter.UTC().Format(time.RFC3339)
}

func (p *proxy) diagnose(ctx context.Context, s site, members []member) string {
	switch {
	case s.Certificate != "":
		return "replace it with 'nodectl secret set " + s.Certificate + "'"
	case p.registration != nil:
		return fmt.Sprintf("cannot register with the ACME server (%.160s); check 'appctl https'", p.registration)
	}
	found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", s.Host+".") // then there is none
	return explainAddresses(found, members)
}

// explainAddresses cannot be sure: behind NAT, a node does not know its public address.
func explainAddresses(found []netip.Addr, members []member) string {
	const retry = ", and then run 'appctl restart -p " + project.ProxyGroup + "'"
	var proxies []string
	foreign := slices.Clone(found)
	for _, m := range members {
		if m.isProxy {
			proxies = append(proxies, m.Address.String())
			foreign = slices.DeleteFunc(foreign, func(a netip.Addr) bool { return a.Unmap() == m.Address || a.Unmap() == m.SecondAddress })
		}
	}
	switch {
	case len(found) == 0:
		return "the name does not resolve; add a DNS record that leads to " + strings.Join(proxies, ", ") + retry
	case len(foreign) > 0:
		return fmt.Sprintf("the name leads to %s, and the proxy is at %s; correct its DNS record, or forward the ports 80 and 443%s",
			slices.MinFunc(foreign, netip.Addr.Compare).Unmap(), strings.Join(proxies, ", "), retry)
	}
	return "the ACME server has issued none; let it reach port 80, and see " + seeLog
}
