// Package dnslookup finds the addresses of a domain with their TTL, which Go's resolver does not tell. It asks this host's
// resolver, and also the domain's name servers, because a resolver gives only the rest of a TTL. It ignores /etc/hosts,
// which no visitor has. It runs on the workstation, for package apps.
package dnslookup

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

const (
	timeout = 3 * time.Second // of one request
	// maxServers limits the name servers that are asked for one name.
	maxServers = 4
)

// An Answer has all addresses that any server has given, and the longest TTL on the way to them.
type Answer struct {
	Addresses []netip.Addr
	TTL       time.Duration

	target string // of the last CNAME
}

// Lookup fails if the resolver does not respond. A name server that does not is left out, because many networks block those.
func Lookup(ctx context.Context, domain string) (Answer, error) {
	name := dns.Fqdn(domain)
	resolvers := findResolvers(ctx, name)
	var found Answer
	err := errors.New("this host has no resolver")
	for _, resolver := range resolvers {
		err = found.ask(ctx, resolver, name)
		if err == nil {
			break
		}
	}
	if err != nil {
		return found, fmt.Errorf("cannot resolve %s: %w", domain, err)
	}
	for _, owner := range slices.DeleteFunc([]string{name, found.target}, func(s string) bool { return s == "" }) {
		for _, server := range nameServers(ctx, owner) {
			_ = found.ask(ctx, net.JoinHostPort(server, "53"), owner) // see above
		}
	}
	return found, nil
}

// findResolvers watches whom Go's resolver would ask, because each operating system has that setting elsewhere.
func findResolvers(ctx context.Context, name string) (addresses []string) {
	var mu sync.Mutex
	watcher := net.Resolver{PreferGo: true, Dial: func(_ context.Context, _, address string) (net.Conn, error) {
		mu.Lock()
		defer mu.Unlock()
		addresses = lists.AppendNew(addresses, address)
		return nil, errors.ErrUnsupported
	}}
	_, _ = watcher.LookupNS(ctx, name) // it fails at each
	return addresses
}

// nameServers returns those of the closest zone below a top-level domain.
func nameServers(ctx context.Context, name string) (hosts []string) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for ; dns.CountLabel(name) > 1 && len(hosts) == 0; _, name, _ = strings.Cut(name, ".") {
		servers, _ := net.DefaultResolver.LookupNS(ctx, name) // most names are no zone
		for _, server := range servers {
			hosts = append(hosts, server.Host)
		}
	}
	slices.Sort(hosts)
	return hosts[:min(len(hosts), maxServers)]
}

// ask adds what one server says.
func (a *Answer) ask(ctx context.Context, server, name string) error {
	for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
		request := new(dns.Msg).SetQuestion(name, kind)
		response, _, err := (&dns.Client{Timeout: timeout}).ExchangeContext(ctx, request, server)
		if err == nil && response.Truncated {
			response, _, err = (&dns.Client{Net: "tcp", Timeout: timeout}).ExchangeContext(ctx, request, server)
		}
		if err != nil {
			return err
		}
		if response.Rcode != dns.RcodeSuccess && response.Rcode != dns.RcodeNameError {
			return fmt.Errorf("%s responds with %s", server, dns.RcodeToString[response.Rcode])
		}
		for _, record := range response.Answer {
			a.add(record)
		}
	}
	return nil
}

func (a *Answer) add(record dns.RR) {
	var ip net.IP
	switch r := record.(type) {
	case *dns.A:
		ip = r.A
	case *dns.AAAA:
		ip = r.AAAA
	case *dns.CNAME:
		a.target = r.Target
	default:
		return
	}
	a.TTL = max(a.TTL, time.Duration(record.Header().Ttl)*time.Second)
	if address, isValid := netip.AddrFromSlice(ip); isValid && !slices.Contains(a.Addresses, address.Unmap()) {
		a.Addresses = append(a.Addresses, address.Unmap())
	}
}
