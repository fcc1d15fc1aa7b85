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

	"github.com/corebox-os/corebox/pkg/app/client/internal/dnslookup"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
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
func (s *Succession) look(ctx context.Context) succession.Look {
	all := make([]succession.Records, len(s.facts.Domains))
	var lookups errgroup.Group
	lookups.SetLimit(16)
	for i, domain := range s.facts.Domains {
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
	proxies := s.facts.New.Addresses()
	for _, name := range s.plan.LastingProxies(s.facts) {
		n := s.client.groups().Nodes[name]
		proxies = append(proxies, n.Address, n.SecondAddress)
	}
	return succession.Judge(all, s.facts.Old.Addresses(), proxies)
}

// describeChange says what a record has to become.
func (s *Succession) describeChange(r succession.Records) string {
	var changes []string
	for _, from := range s.facts.Old.Addresses() {
		to := slices.IndexFunc(s.facts.New.Addresses(), func(a netip.Addr) bool { return a.Is4() == from.Is4() })
		switch {
		case !slices.Contains(r.Addresses, from):
		case to >= 0:
			changes = append(changes, fmt.Sprintf("from %s to %s", from, s.facts.New.Addresses()[to]))
		default:
			changes = append(changes, fmt.Sprintf("from %s to the address of %s", from, s.New))
		}
	}
	return fmt.Sprintf("%s %s (TTL %s)", r.Domain, strings.Join(changes, " and "), span.Format(r.TTL))
}

// previewDNS is for a dry run, so that the operator can lower the TTLs in time.
func (s *Succession) previewDNS(ctx context.Context) {
	if !s.plan.Has(succession.AwaitDNS) {
		return
	}
	l := s.look(ctx)
	for _, r := range l.Pending {
		s.client.Say("dns: the command will ask you to change " + s.describeChange(r))
	}
	for _, doubt := range l.Doubts {
		s.client.Say(fmt.Sprintf("dns: %s, so %s will stay until you add --skip-dns", doubt, s.Old))
	}
}

// tellDNSEarly lets the TTL pass while the applications move. awaitDNS reports what fails here.
func (s *Succession) tellDNSEarly(ctx context.Context) {
	if s.plan.Has(succession.AwaitDNS) && s.checkProxy(ctx) == nil {
		_, _ = s.followDNS(ctx)
	}
}

// checkProxy fails unless the new node serves each domain that the old node serves.
func (s *Succession) checkProxy(ctx context.Context) error {
	all, err := s.client.List(ctx, "", Public)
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
			if c.Node == s.New && !c.Valid && isServed[s.Old+" "+c.Host] {
				lacking = append(lacking, c.String())
			}
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	return plan.Listing(fmt.Sprintf("%s stays, because %s cannot serve all its domains; leave the DNS records as they are, and run this command again", s.Old, s.New), lacking)
}

// followDNS looks once, tells the operator what is new, and stores the wait.
func (s *Succession) followDNS(ctx context.Context) (succession.Look, error) {
	l := s.look(ctx)
	for _, r := range l.Pending {
		if !slices.Contains(s.told, r.Domain) {
			s.told = append(s.told, r.Domain)
			s.client.Say("dns: both nodes serve it, so you can now change " + s.describeChange(r))
		}
	}
	before := s.facts.Journal.DNS
	s.facts.Journal.DNS = before.After(l, time.Now())
	isNews := s.facts.Journal.DNS.HasArrived != before.HasArrived || l.TTL > before.TTL
	if !isNews || ctx.Err() != nil {
		return l, ctx.Err()
	}
	return l, s.note(ctx, func(*succession.Journal) {})
}

func (s *Succession) awaitDNS(ctx context.Context) error {
	if err := s.awaitProxy(ctx); err != nil {
		return err
	}
	again := fmt.Sprintf("nodectl replace %s %s", s.Old, s.New)
	deadline, doubts, announced := time.Now().Add(s.DNSPatience), 0, ""
	for {
		l, err := s.followDNS(ctx)
		if err != nil {
			return err
		}
		wait, now := s.facts.Journal.DNS, time.Now()
		doubts++
		if len(l.Doubts) == 0 || len(l.Pending) > 0 {
			doubts = 0
		}
		waitsFor := "the DNS records lead to " + s.New
		if wait.HasArrived {
			waitsFor = wait.Until.UTC().Format(time.RFC3339) + ", when the TTL of the old records has passed"
		}
		switch {
		case wait.IsOver(now):
			return nil
		case doubts >= maxDoubts, doubts > 0 && now.After(deadline):
			const format = "all has moved, but %s stays and serves too, because DNS cannot be judged; when the domains lead to %s and their TTL has passed, run '%s --skip-dns'"
			return plan.Listing(fmt.Sprintf(format, s.Old, s.New, again), l.Doubts)
		case now.After(deadline), wait.HasArrived && wait.Until.After(deadline):
			return fmt.Errorf("all has moved, but %s stays and serves too; wait until %s, and run '%s' again", s.Old, waitsFor, again)
		case waitsFor != announced:
			announced = waitsFor
			s.client.Say("dns: waiting until " + waitsFor + "; you can interrupt this command, and run it again later")
		}
		if !clock.Sleep(ctx, dnsInterval) {
			return ctx.Err()
		}
	}
}

// awaitProxy gives a proxy that labels have started the time to get its certificates.
func (s *Succession) awaitProxy(ctx context.Context) error {
	for deadline := time.Now().Add(memberPatience); ; {
		err := s.checkProxy(ctx)
		if err == nil || time.Now().After(deadline) {
			return err
		}
		if !clock.Sleep(ctx, time.Second) {
			return errors.Join(ctx.Err(), err)
		}
	}
}
