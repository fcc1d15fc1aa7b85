package ingress

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/httpprobe"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds out whether a name still leads to a proxy. An address that is no proxy's own may belong to a CDN, a load
// balancer or a NAT. All proxies respond to any ACME challenge alike, so a made-up challenge shows whether it forwards to them.

// An echo is the response of an address to a made-up challenge.
type echo int

const (
	unclear    echo = iota // such as the redirect or the refusal of a CDN
	ofProxy                // it belongs to the cluster's proxies
	ofStranger             // another web server has responded, or none
)

// followNames returns the way of each site. It follows them side by side, because an address that drops the challenge takes
// seconds, and behind a NAT all may. A name for which the time is not enough keeps its last way.
func followNames(ctx context.Context, sites []site, last map[string]project.Certificate, follow func(context.Context, site, project.Way) project.Way) []project.Way {
	const atOnce = 64
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	ways := make([]project.Way, len(sites))
	var tasks errgroup.Group
	tasks.SetLimit(atOnce)
	for i, s := range sites {
		tasks.Go(func() error {
			ways[i] = follow(ctx, s, last[s.Host].Way)
			if ctx.Err() != nil {
				ways[i] = last[s.Host].Way
			}
			return nil
		})
	}
	_ = tasks.Wait() // none fails
	return ways
}

// followName takes what the last look has found. It keeps that if the resolver does not say.
func (p *proxy) followName(ctx context.Context, s site, members []member, last project.Way) project.Way {
	if p.account.isRehearsal { // the name rightly leads to the original
		return project.Way{}
	}
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", s.Host+".")
	failure, isDNS := errors.AsType[*net.DNSError](err)
	if err != nil && (!isDNS || !failure.IsNotFound) {
		return last
	}
	found = lists.Map(found, netip.Addr.Unmap)
	slices.SortFunc(found, netip.Addr.Compare)
	return judgeWay(found[:min(len(found), project.MaxAddresses)], members, last, func(address netip.Addr) echo {
		return s.echoOf(ctx, address, members, p.account.thumbprint)
	})
}

func (s site) echoOf(ctx context.Context, address netip.Addr, members []member, thumbprint string) echo {
	switch {
	case s.isBehindProxyAt(address, members):
		return ofProxy
	case !address.IsGlobalUnicast(): // a deployer chooses the name, and must not have the node call its own or its hoster's services
		return unclear
	}
	return challenge(ctx, netip.AddrPortFrom(address, 80), s, thumbprint)
}

// isBehindProxyAt reports whether an address belongs to a trusted proxy, which need not pass a challenge on. A range may include nodes.
func (s site) isBehindProxyAt(address netip.Addr, members []member) bool {
	isTrusted := slices.ContainsFunc(s.settings.Trusted, func(p netip.Prefix) bool { return p.Contains(address) })
	return isTrusted && !slices.ContainsFunc(members, func(m member) bool { return address == m.Address || address == m.SecondAddress })
}

// judgeWay calls a name lost only if that is certain, or if it has led to a proxy and its records have changed since. A node
// behind NAT may never reach its own public address, and a node without IPv6 reaches no such address.
func judgeWay(found []netip.Addr, members []member, last project.Way, ask func(netip.Addr) echo) project.Way {
	way := project.Way{Proven: last.Proven}
	if len(found) == 0 {
		way.IsLost = len(last.Proven) > 0
		way.Doubt = explainAddresses(nil, members).Cause
		return way
	}
	ownerOf := func(address netip.Addr) int {
		return slices.IndexFunc(members, func(m member) bool { return address == m.Address || address == m.SecondAddress })
	}
	way.OfNodes = lists.Filter(found, func(address netip.Addr) bool { return ownerOf(address) >= 0 || slices.Contains(last.OfNodes, address) })
	var proven, strange []netip.Addr
	for _, address := range found {
		at := ownerOf(address)
		if at >= 0 && members[at].isProxy {
			proven = append(proven, address)
			continue
		}
		switch response := ask(address); {
		case response == ofProxy:
			proven = append(proven, address)
		case response == ofStranger && at >= 0:
			way.IsLost, way.Doubt = true, fmt.Sprintf("the name leads to %s (%s), which does not run the proxy", members[at].Name, address)
			return way
		case response == ofStranger && slices.Contains(way.OfNodes, address):
			way.IsLost, way.Doubt = true, fmt.Sprintf("the name leads to %s, which is no longer the address of a node", address)
			return way
		case response == ofStranger && !slices.Contains(last.Proven, address):
			strange = append(strange, address)
		}
	}
	switch {
	case len(proven) > 0:
		way.Proven = proven
	case len(strange) == len(found) && len(last.Proven) > 0:
		way.IsLost, way.Doubt = true, fmt.Sprintf("the name has led to the proxy, and now leads to %s, which does not forward to it", found[0])
	default:
		way.Doubt = fmt.Sprintf("the name leads to %s, which is not the proxy's address; change its DNS record, unless a CDN, a load balancer or a NAT there forwards to the proxy", found[0])
		way.IsUnclear = true
	}
	return way
}

func challenge(ctx context.Context, address netip.AddrPort, s site, thumbprint string) echo {
	limited, cancel := context.WithTimeout(ctx, httpprobe.Brief)
	defer cancel()
	token := rand.Text()
	request, err := http.NewRequestWithContext(limited, http.MethodGet, "http://"+address.String()+"/.well-known/acme-challenge/"+token, nil)
	if err != nil {
		return unclear
	}
	request.Host = s.Host
	request.Header.Set("User-Agent", httpprobe.Mark)
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return ofStranger
	}
	defer func() { _ = response.Body.Close() }()              // it was only read
	body, _ := io.ReadAll(io.LimitReader(response.Body, 256)) // as much as there is
	switch {
	case strings.TrimSpace(string(body)) == token+"."+thumbprint:
		return ofProxy
	case !s.usesACME(): // so a CDN is free to keep the challenges to itself
	case response.StatusCode == http.StatusOK, response.StatusCode == http.StatusNotFound:
		return ofStranger
	}
	return unclear
}
