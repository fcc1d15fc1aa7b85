// Package ingress is the part of noded that configures Caddy, on the nodes that run the proxy for HTTPS. No request
// passes through it, and Caddy keeps serving without it.
// Package agent starts it on each node.
//
// Caddy's config has only the names, so a deploy causes no reload. For the containers behind a name, Caddy asks the
// resolver in upstreams.go. See docs/adr/0166-https.md.
package ingress

import (
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const (
	tick = time.Second
	// checkInterval is the time between two looks at certificates that were fine.
	checkInterval = time.Minute
	// retryInterval takes its place after a failure.
	retryInterval  = 5 * time.Second
	requestTimeout = 15 * time.Second
)

// Config is what the proxy needs of its node.
type Config struct {
	Root  local.Root
	Node  string
	Store *clientv3.Client
	// Report replaces the findings of its last call. They are warnings, because a name's problem must not make the node unhealthy.
	Report  func(...finding.Finding)
	Visitor *Visitor
	Own     *OwnServices
}

// Run looks after the node's proxy whenever it has one, until ctx ends.
func Run(ctx context.Context, c Config) error {
	for isAlive := true; isAlive; isAlive = clock.Sleep(ctx, 2*tick) {
		definitionID := c.assignedDefinition()
		if definitionID == "" {
			continue
		}
		s, err := c.project().Definition(definitionID)
		if err != nil || s.IsStopped() { // the node's health reports a damaged definition
			continue
		}
		account, err := accountOf(s)
		if err != nil {
			return err
		}
		account.isRehearsal = rehearsal.IsOn(string(c.Root))
		p := &proxy{Config: c, account: account, diagnoses: map[string]string{}, rests: map[string]rest{}, probed: map[string]netip.AddrPort{}}
		if err := p.run(ctx, definitionID); err != nil {
			return err
		}
		if next, err := c.project().Definition(c.assignedDefinition()); err != nil || next.IsStopped() { // then nothing follows the routes
			p.forgetRoutes()
			_ = os.Remove(c.project().Path(copyFile)) // it may be gone
		}
	}
	return nil
}

func (c Config) project() projectdir.Local {
	return projectdir.Local{Root: string(c.Root), Group: project.ProxyGroup}
}

func (c Config) assignedDefinition() string {
	a, _ := c.project().Assignment() // the node's health reports a damaged assignment
	if len(a.Services) == 0 {
		return ""
	}
	return a.Services[0].DefinitionID
}

// A proxy is one definition of the node's Caddy.
type proxy struct {
	Config
	account account
	cluster view
	caddy   caddy
	sites   []site // of the last round

	registration error // of the last attempt
	registerAt   time.Time
	orderAt      map[string]time.Time      // by name
	retryAt      time.Time                 // of the next forced order, at the earliest
	diagnoses    map[string]string         // by name, as of its last order
	rests        map[string]rest           // by name
	missingSince map[string]time.Time      // by name
	probed       map[string]netip.AddrPort // by name, an upstream that has passed checkProtocol
	secretHashes map[string]string         // by password
	warned       map[string]project.Certificate
	stored       []byte
	storeAt      time.Time                // of the next attempt, at the earliest
	earlier      map[string]project.Visit // by name, from the proxies' reports when this proxy began; nil until the reports are read
}

// run returns when the node has another definition.
func (p *proxy) run(ctx context.Context, definitionID string) error {
	conn, err := net.ListenPacket("udp", resolverAddress)
	if err != nil {
		return fmt.Errorf("cannot tell the proxy where the services are: %w", err)
	}
	var tasks sync.WaitGroup
	defer tasks.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer func() { _ = conn.Close() }() // which ends the resolver
	defer p.Report()
	defer p.Visitor.follow(nil, nil)
	p.cluster.node, p.cluster.own = p.Node, p.Own
	p.cluster.readCopy(p.project().Path(copyFile))
	tasks.Go(func() { p.cluster.keepCopy(ctx, p.project().Path(copyFile)) })
	tasks.Go(func() { p.cluster.followSilence(ctx, p.Store) })
	tasks.Go(func() { _ = (&dns.Server{PacketConn: conn, Handler: &p.cluster}).ActivateAndServe() })
	p.cluster.follow(ctx, p.Store, &tasks)
	var due, secretsSeen time.Time
	for clock.Sleep(ctx, tick/2) && p.assignedDefinition() == definitionID {
		secrets := modified(p.Root.Path(local.SecretsDir))
		hasRestarted := p.caddy.hasRestarted()
		if hasRestarted { // that is how the owner asks for new orders
			clear(p.rests)
		}
		if p.cluster.changed.Swap(false) || hasRestarted || !secrets.Equal(secretsSeen) || time.Now().After(due) {
			secretsSeen = secrets
			pause := p.round(ctx)
			due = time.Now().Add(pause)
		}
		p.store(ctx)
	}
	return nil
}

// modified returns the zero time for a file that is missing.
func modified(name string) time.Time {
	info, err := os.Lstat(name)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// round makes Caddy's config equal to the routes, reports the certificates, and returns the time until the next round.
func (p *proxy) round(ctx context.Context) time.Duration {
	sites, nodes, isKnown := p.cluster.sites(p.Node)
	if !isKnown { // Caddy keeps what it has
		return tick
	}
	p.findHashes(ctx, sites)
	for i, s := range sites {
		if s.asksForPassword() {
			sites[i].pass = p.account.pass(s.Host)
		}
		if s.Certificate != "" {
			sites[i].pem, sites[i].refusal = p.ownCertificate(s.Route)
		}
		if s.Certificate != "" && sites[i].pem == "" { // after a slip, or a boot before the secret has arrived
			sites[i].pem = p.lastCertificate(ctx, s.Route)
		}
	}
	if slices.ContainsFunc(sites, site.usesACME) {
		p.register(ctx)
	}
	p.holdBack(sites, nodes, time.Now())
	holdBackStopped(sites, func(host string) (*x509.Certificate, error) { return served(ctx, host) }, time.Now())
	p.sites = sites
	failure := p.caddy.configure(ctx, p.Root, func(limits object) []byte { return render(sites, p.account, forward, limits) }, nodes)
	failure = p.saveRoutes(sites, nodes, failure)
	p.followSites(ctx, sites)
	certificates, findings, pause := p.check(ctx, sites, nodes, failure)
	p.warned = certificates
	p.Report(findings...)
	if p.earlier == nil || failure != nil {
		return tick
	}
	return pause
}

func (p *proxy) ownCertificate(r project.Route) (string, error) {
	text, err := p.readSecret(r.Certificate)
	if err != nil {
		return "", err
	}
	if err := r.CheckCertificate(text); err != nil {
		return "", finding.Finding{Cause: "cannot use its secret: " + err.Error(), Remedy: replaceSecret(r.Certificate)}
	}
	return string(text), nil
}

func replaceSecret(name string) finding.Remedy {
	return finding.Advise("replace it with %s", finding.Nodectl("secret", "set", name))
}
