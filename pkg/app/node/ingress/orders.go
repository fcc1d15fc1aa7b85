package ingress

import (
	"context"
	"crypto/x509"
	"maps"
	"slices"
	"time"
)

// This file decides when Caddy orders a certificate. By itself, it orders again at each reload, and five times in the first ten
// minutes. For a name that still leads to another server, that would use up what the CA allows just before the name arrives.

const (
	// failureInterval is the time in which Let's Encrypt forgives one failed validation. It allows five in a row.
	failureInterval = 12 * time.Minute
	// longestRest is the time in which it forgives one of the 1,152 failures after which it pauses a name.
	longestRest = 24 * time.Hour
)

// backoff returns the wait after a number of earlier failures.
func backoff(failures int) time.Duration {
	return min(failureInterval<<min(failures, 8), longestRest)
}

// A rest is the time in which a name is not ordered, after an order that had no chance. It outlasts the name's site.
type rest struct {
	until    time.Time
	lookAt   time.Time // of the next look at where the name leads
	failures int       // the orders that had no chance
	changes  int       // the orders that changed records have caused; some hosters rotate their addresses
	changeAt time.Time // of the next such order, at the earliest
}

func proxiesOf(members []member) []member {
	return slices.DeleteFunc(slices.Clone(members), func(m member) bool { return !m.isProxy })
}

// delay lets the proxies order a new name one after the other. A CA may give equal orders of one
// account the same ID, and then only one of them succeeds.
func (p *proxy) delay(members []member) time.Duration {
	const turn = 8 * time.Second
	rank := slices.IndexFunc(proxiesOf(members), func(m member) bool { return m.Name == p.Node })
	return turn * time.Duration(max(rank, 0))
}

// holdBack marks the sites whose order would fail now, because Caddy would then wait for minutes.
func (p *proxy) holdBack(sites []site, members []member, now time.Time) {
	maps.DeleteFunc(p.rests, func(_ string, r rest) bool { return now.Sub(r.lookAt) > longestRest })
	orderAt := map[string]time.Time{}
	for i, s := range sites {
		at, isKnown := p.orderAt[s.Host]
		if !isKnown && p.orderAt != nil { // the names of the first round may have their certificates
			at = now.Add(p.delay(members))
		}
		orderAt[s.Host] = at
		sites[i].waits = p.registration != nil || now.Before(at) || now.Before(p.rests[s.Host].until)
	}
	p.orderAt = orderAt
}

// holdBackStopped marks the stopped sites that Caddy would order a certificate for. The others keep theirs, and respond with 503.
// Caddy renews a certificate when a third of its lifetime is left.
func holdBackStopped(sites []site, served func(host string) (*x509.Certificate, error), now time.Time) {
	for i, s := range sites {
		if !s.isStopped || !s.usesACME() {
			continue
		}
		leaf, err := served(s.Host)
		if err != nil { // Caddy does not run, and takes no config
			continue
		}
		isFresh := leaf != nil && leaf.NotAfter.Sub(now) > leaf.NotAfter.Sub(leaf.NotBefore)*2/5
		sites[i].waits = s.waits || !isFresh
	}
}

// restUnless is for a name that has got no certificate. Unless it leads to a proxy, it rests between its orders. It is still
// ordered, because a node behind NAT may be unable to reach its own public address.
func (p *proxy) restUnless(leadsHere func() bool, host string, members []member, now time.Time) {
	r := p.rests[host]
	if now.Before(r.lookAt) {
		return
	}
	r.lookAt = now.Add(patience)
	switch {
	case leadsHere():
		r.until = time.Time{}
	case now.After(r.until.Add(patience)):
		r.until = now.Add(backoff(r.failures) * time.Duration(len(proxiesOf(members))))
		r.failures++
	}
	p.rests[host] = r
}

// retry makes Caddy order at once when a name's records have changed. By itself, it waits longer after each failure.
func (p *proxy) retry(ctx context.Context, s site, diagnosis string, now time.Time) {
	r := p.rests[s.Host]
	switch last, isKnown := p.diagnoses[s.Host]; {
	case !s.usesACME(), p.registration != nil, last == diagnosis:
	case !isKnown:
		p.diagnoses[s.Host] = diagnosis
		_ = p.account.create(ctx) // in case the server has lost it; the name has a problem already
	case now.After(p.retryAt) && now.After(r.changeAt):
		clear(p.diagnoses)
		p.diagnoses[s.Host] = diagnosis
		r.until, r.lookAt, r.changeAt = now, now.Add(patience), now.Add(backoff(r.changes))
		r.changes++
		p.rests[s.Host] = r
		p.caddy.mustReload, p.retryAt = true, now.Add(failureInterval)
	}
}
