package ingress

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/box/httpprobe"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// patience is how long a name may lack its certificate before that is a problem.
const patience = 30 * time.Second

// check asks Caddy for each certificate as a client would. failure says why Caddy lacks its config.
func (p *proxy) check(ctx context.Context, sites []site, members []member, failure error) (all map[string]project.Certificate, findings []finding.Finding, pause time.Duration) {
	all, pause = map[string]project.Certificate{}, checkInterval
	missing, now := map[string]time.Time{}, time.Now()
	lookups, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var certified []site
	for _, s := range sites {
		c := project.Certificate{Revision: p.cluster.proxyRevision(), Way: p.warned[s.Host].Way}
		leaf, err := served(ctx, s.Host)
		if s.isStopped && s.waits && err == nil && failure == nil { // it needs no certificate
			all[s.Host] = c
			continue
		}
		leadsHere := func() bool { return len(p.followName(lookups, s, members, project.Way{}).Proven) > 0 }
		if now.Before(p.rests[s.Host].until) { // the records may have been corrected while the site was stopped
			p.restUnless(leadsHere, s.Host, members, now)
		}
		symptom := "it has no certificate"
		if leaf == nil {
			missing[s.Host] = cmp.Or(p.missingSince[s.Host], now)
		} else {
			c.Expires, symptom = leaf.NotAfter, describeAge(leaf, now)
			pause = min(pause, max(tick, leaf.NotAfter.Sub(leaf.NotBefore)/20))
		}
		var f finding.Finding
		switch cause := cmp.Or(failure, err, s.refusal); {
		case leaf == nil && now.Sub(missing[s.Host]) < patience+p.delay(members) && p.registration == nil:
			pause = tick
			findings = append(findings, finding.Finding{Kind: "new certificates", Severity: finding.Pending, Hides: []finding.Scope{{Kind: finding.Domain}}})
		case cause != nil:
			f = finding.FromError("", cause)
		case s.closed != nil && !s.isStopped:
			f, c.IsCutOff = finding.FromError("", s.closed), true
		case symptom != "":
			f = p.diagnose(lookups, s, members)
			p.retry(ctx, s, f.Error(), now)
			if now.After(c.Expires) && s.usesACME() && p.registration == nil {
				p.restUnless(leadsHere, s.Host, members, now)
			}
			f.Cause = symptom + ": " + f.Cause
		default:
			delete(p.diagnoses, s.Host)
			delete(p.rests, s.Host)
			if len(s.paths) == 0 {
				f.Cause, c.IsCutOff = p.checkWay(lookups, s, members)
			}
			certified = append(certified, s)
		}
		c.Problem = f.Error()
		if c.Problem != "" {
			findings = append(findings, aboutName(s.Host, f))
		}
		if c.Problem != "" && (symptom != "" || c.IsCutOff) {
			pause = min(pause, retryInterval)
		}
		all[s.Host] = c
	}
	p.missingSince = missing
	follow := func(ctx context.Context, s site, last project.Way) project.Way {
		return p.followName(ctx, s, members, last)
	}
	for i, way := range followNames(ctx, certified, p.warned, follow) {
		host := certified[i].Host
		c := all[host]
		c.Way = way
		if c.Problem == "" && way.Doubt != "" && !way.IsLost && !way.IsUnclear { // the judge reports the others
			c.Problem = way.Doubt
			findings = append(findings, aboutName(host, finding.Finding{Cause: way.Doubt}))
		}
		if way.IsLost {
			pause = min(pause, retryInterval)
		}
		all[host] = c
	}
	for _, s := range sites {
		isCertified := slices.ContainsFunc(certified, func(other site) bool { return other.Host == s.Host })
		if found := p.checkPaths(ctx, s, isCertified, members, all); len(found) > 0 {
			findings, pause = append(findings, found...), min(pause, retryInterval)
		}
	}
	return all, findings, pause
}

func aboutName(host string, f finding.Finding) finding.Finding {
	f.Kind, f.Severity, f.Subject = finding.Domain, finding.Warning, finding.Subject{Domain: host, Name: host}
	return f
}

// checkWay is for a name that has its certificate. It looks at the way from the proxy to the service.
func (p *proxy) checkWay(ctx context.Context, s site, members []member) (problem string, isCutOff bool) {
	upstreams := p.cluster.upstreams(s.Name())
	isBetweenContainers := slices.Contains(upstreams, nowhere()) && !s.isStopped && p.cluster.isSettled(s.Route)
	if last := p.warned[s.Name()]; last.IsCutOff && isBetweenContainers { // as during a restart, which is no repair
		return last.Problem, true
	}
	for _, m := range members {
		at := slices.IndexFunc(upstreams, func(u netip.AddrPort) bool { return u.Addr() == addressOf(m.Node) })
		if at >= 0 && m.Name != p.Node && isFiltered(ctx, upstreams[at]) {
			return "the proxy cannot connect to the service on " + m.Name + "; its firewall needs 'allow deployed', and the hoster's must let the nodes reach each other on all TCP ports, and on the UDP port of their tunnel", true
		}
	}
	problem = p.checkProtocol(ctx, s, upstreams)
	return problem, problem != ""
}

// checkProtocol returns a problem if no upstream speaks HTTP. An upstream that does gets a single request, so that an idle
// application stays idle. A rollout has its own check, and may be the repair.
func (p *proxy) checkProtocol(ctx context.Context, s site, upstreams []netip.AddrPort) (problem string) {
	if !p.cluster.isSettled(s.Route) || slices.Contains(upstreams, p.probed[s.Name()]) || slices.Contains(upstreams, nowhere()) {
		return ""
	}
	for _, upstream := range upstreams {
		result := httpprobe.Check(ctx, upstream, s.Route, httpprobe.Brief).Result
		if result == httpprobe.Plausible {
			p.probed[s.Name()] = upstream
			return ""
		}
		if result.IsWrong() {
			problem = fmt.Sprintf("the service %s on its port %d%s", result, s.Port, httpprobe.Advice)
		}
	}
	return problem
}

// isFiltered does not count a refusal, because a deploy may just have removed the container.
func isFiltered(ctx context.Context, upstream netip.AddrPort) bool {
	conn, err := (&net.Dialer{Timeout: retryInterval}).DialContext(ctx, "tcp", upstream.String())
	if err != nil {
		return !errors.Is(err, syscall.ECONNREFUSED) && ctx.Err() == nil
	}
	_ = conn.Close() // nothing was sent
	return false
}

// served returns neither a certificate nor an error if Caddy has none for a name.
func served(ctx context.Context, host string) (*x509.Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	plain, err := new(net.Dialer).DialContext(ctx, "tcp", caddyAddress)
	if err != nil {
		return nil, notRunning()
	}
	conn := tls.Client(plain, &tls.Config{ServerName: host, InsecureSkipVerify: true}) // it sends nothing, and the CA may be private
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

func (p *proxy) diagnose(ctx context.Context, s site, members []member) finding.Finding {
	switch {
	case s.Certificate != "":
		return finding.Finding{Cause: "it comes from a secret", Remedy: replaceSecret(s.Certificate)}
	case p.registration != nil:
		cause := fmt.Sprintf("cannot register with the ACME server (%.160s)", p.registration)
		return finding.Finding{Cause: cause, Remedy: finding.Advise("check %s", finding.Appctl("https", ""))}
	}
	found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", s.Host+".") // then there is none
	return explainAddresses(found, members)
}

// explainAddresses cannot be sure: behind NAT, a node does not know its public address.
func explainAddresses(found []netip.Addr, members []member) (f finding.Finding) {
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
		f.Cause = "the name does not resolve; add a DNS record that leads to " + strings.Join(proxies, ", ")
	case len(foreign) > 0:
		f.Cause = fmt.Sprintf("the name leads to %s, and the proxy is at %s; correct its DNS record, or forward the ports 80 and 443",
			slices.MinFunc(foreign, netip.Addr.Compare).Unmap(), strings.Join(proxies, ", "))
	default:
		f.Cause, f.Remedy = "the ACME server has issued none", finding.Advise("let it reach port 80, and see %s", proxyLogs())
	}
	return f
}
