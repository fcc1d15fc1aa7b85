package apps

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/internal/dnslookup"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/run"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/span"
)

// This file waits until the domains have left a node that is replaced.

const (
	dnsInterval = 5 * time.Second
	// maxDoubts is how many looks in a row may be unclear. An operator may delete a record before adding the next.
	maxDoubts = 4
)

// look asks DNS once. A domain that cannot be resolved is in doubt.
func (p *Procedure) look(ctx context.Context) succession.Look {
	all := make([]succession.Records, len(p.facts.Domains))
	var lookups errgroup.Group
	lookups.SetLimit(16)
	for i, domain := range p.facts.Domains {
		lookups.Go(func() error {
			answer, err := dnslookup.Lookup(ctx, domain)
			all[i] = succession.Records{Domain: domain}
			if err == nil {
				all[i].Addresses, all[i].TTL = answer.Addresses, answer.TTL
			}
			return nil
		})
	}
	_ = lookups.Wait() // none fails
	proxies := p.facts.New.Addresses()
	for _, name := range p.Plan.LastingProxies(p.facts) {
		n := p.client.groups().Nodes[name]
		proxies = append(proxies, n.Address, n.SecondAddress)
	}
	return succession.Judge(all, p.facts.Old.Addresses(), proxies)
}

// describeChange says what a record has to become.
func (p *Procedure) describeChange(r succession.Records) string {
	var changes []string
	for _, from := range p.facts.Old.Addresses() {
		to := slices.IndexFunc(p.facts.New.Addresses(), func(a netip.Addr) bool { return a.Is4() == from.Is4() })
		switch {
		case !slices.Contains(r.Addresses, from):
		case to >= 0:
			changes = append(changes, fmt.Sprintf("from %s to %s", from, p.facts.New.Addresses()[to]))
		default:
			changes = append(changes, fmt.Sprintf("from %s to the address of %s", from, p.request.New))
		}
	}
	return fmt.Sprintf("%s %s (TTL %s)", r.Domain, strings.Join(changes, " and "), span.Format(r.TTL))
}

// previewDNS is for a dry run, so that the operator can lower the TTLs in time.
func (p *Procedure) previewDNS(ctx context.Context) {
	if !p.Plan.Has(succession.AwaitDNS) {
		return
	}
	l := p.look(ctx)
	for _, r := range l.Pending {
		p.client.Say("dns: the command will ask you to change " + p.describeChange(r))
	}
	for _, doubt := range l.Doubts {
		p.client.Say(fmt.Sprintf("dns: %s, so %s will stay until you add --skip-dns", doubt, p.request.Old))
	}
}

// tellDNSEarly lets the TTL pass while the applications move. awaitDNS reports what fails here.
func (p *Procedure) tellDNSEarly(ctx context.Context) {
	if !p.hasLooked && p.Plan.Has(succession.AwaitDNS) && p.checkProxy(ctx) == nil {
		_, _ = p.followDNS(ctx)
	}
	p.hasLooked = true
}

// checkProxy fails unless the new node serves each domain that the old node serves.
func (p *Procedure) checkProxy(ctx context.Context) error {
	all, err := p.client.List(ctx, "", appstatus.Public)
	if err != nil {
		return err
	}
	var lacking []string
	for _, app := range all {
		isServed := map[string]bool{} // by node and host
		for _, c := range app.Certificates {
			isServed[c.Node+" "+c.Host] = c.Valid
		}
		for _, c := range app.Certificates {
			if c.Node == p.request.New && !c.Valid && isServed[p.request.Old+" "+c.Host] {
				lacking = append(lacking, c.String())
			}
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	return plan.Listing(fmt.Sprintf("%s stays, because %s cannot serve all its domains; leave the DNS records as they are, and run this command again", p.request.Old, p.request.New), lacking)
}

// followDNS looks once, tells the operator what is new, and stores the wait.
func (p *Procedure) followDNS(ctx context.Context) (succession.Look, error) {
	l := p.look(ctx)
	for _, r := range l.Pending {
		if !slices.Contains(p.told, r.Domain) {
			p.told = append(p.told, r.Domain)
			p.client.Say("dns: both nodes serve it, so you can now change " + p.describeChange(r))
		}
	}
	before := p.journal.DNS
	p.journal.DNS = before.After(l, time.Now())
	isNews := p.journal.DNS.HasArrived != before.HasArrived || l.TTL > before.TTL
	if !isNews || ctx.Err() != nil {
		return l, ctx.Err()
	}
	return l, p.writeJournal(ctx)
}

func (p *Procedure) awaitDNS(ctx context.Context) error {
	if err := p.awaitProxy(ctx); err != nil {
		return err
	}
	again := fmt.Sprintf("nodectl replace %s %s", p.request.Old, p.request.New)
	deadline, doubts, announced := time.Now().Add(p.request.DNSPatience), 0, ""
	for {
		l, err := p.followDNS(ctx)
		if err != nil {
			return err
		}
		wait, now := p.journal.DNS, time.Now()
		doubts++
		if len(l.Doubts) == 0 || len(l.Pending) > 0 {
			doubts = 0
		}
		waitsFor := "the DNS records lead to " + p.request.New
		if wait.HasArrived {
			waitsFor = wait.Until.UTC().Format(time.RFC3339) + ", when the TTL of the old records has passed"
		}
		switch {
		case wait.IsOver(now):
			return nil
		case doubts >= maxDoubts, doubts > 0 && now.After(deadline):
			const format = "all has moved, but %s stays and serves too, because DNS cannot be judged; when the domains lead to %s and their TTL has passed, run '%s --skip-dns'"
			return plan.Listing(fmt.Sprintf(format, p.request.Old, p.request.New, again), l.Doubts)
		case now.After(deadline), wait.HasArrived && wait.Until.After(deadline):
			return fmt.Errorf("all has moved, but %s stays and serves too; wait until %s, and run '%s' again", p.request.Old, waitsFor, again)
		case waitsFor != announced:
			announced = waitsFor
			p.client.Say("dns: waiting until " + waitsFor + "; you can interrupt this command, and run it again later")
		}
		if !clock.Sleep(ctx, dnsInterval) {
			return ctx.Err()
		}
	}
}

// awaitProxy gives a proxy that labels have started the time to get its certificates.
func (p *Procedure) awaitProxy(ctx context.Context) error {
	for deadline := time.Now().Add(run.MemberPatience); ; {
		err := p.checkProxy(ctx)
		if err == nil || time.Now().After(deadline) {
			return err
		}
		if !clock.Sleep(ctx, time.Second) {
			return errors.Join(ctx.Err(), err)
		}
	}
}
