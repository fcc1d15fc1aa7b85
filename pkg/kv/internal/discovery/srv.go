package discovery

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Records returns the first members in the form of --initial-cluster, as DNS has them: the
// SRV records _etcd-server-ssl._tcp and _etcd-server._tcp of a domain. A service that is
// not empty stands behind that name, after a hyphen. The record of this member is the one
// that leads to one of its peer URLs.
func Records(ctx context.Context, resolver *net.Resolver, domain, service, name string, peers []string) (string, error) {
	if service != "" {
		service = "-" + service
	}
	mine, err := addresses(ctx, resolver, peers)
	if err != nil {
		return "", fmt.Errorf("cannot find this member in DNS: %w", err)
	}
	var all []string
	var failed error
	found := false
	for _, kind := range []struct{ service, scheme string }{{"etcd-server-ssl", "https"}, {"etcd-server", "http"}} {
		_, records, err := resolver.LookupSRV(ctx, kind.service+service, "tcp", domain)
		if err != nil {
			failed = errors.Join(failed, err)
			continue
		}
		for _, record := range records {
			host := net.JoinHostPort(strings.TrimSuffix(record.Target, "."), strconv.Itoa(int(record.Port)))
			member := strconv.Itoa(len(all)) // DNS does not say what the others are called
			if at, err := addresses(ctx, resolver, []string{kind.scheme + "://" + host}); err == nil && overlap(at, mine) {
				member, found = name, true
			}
			all = append(all, member+"="+kind.scheme+"://"+host)
		}
	}
	if len(all) == 0 {
		return "", fmt.Errorf("cannot find the members in DNS: %w", failed)
	}
	if !found {
		return "", fmt.Errorf("cannot find this member in DNS: none of %s is at %s", strings.Join(all, ", "), strings.Join(peers, ", "))
	}
	return strings.Join(all, ","), nil
}

// addresses returns the schemes, addresses and ports that URLs lead to.
func addresses(ctx context.Context, resolver *net.Resolver, urls []string) ([]string, error) {
	var all []string
	for _, text := range urls {
		u, err := url.Parse(text)
		if err != nil {
			return nil, err
		}
		hosts, err := resolver.LookupHost(ctx, u.Hostname())
		if err != nil {
			return nil, err
		}
		for _, host := range hosts {
			all = append(all, u.Scheme+"://"+net.JoinHostPort(host, u.Port()))
		}
	}
	return all, nil
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
}
