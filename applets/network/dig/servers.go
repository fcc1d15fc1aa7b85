package dig

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"

	"github.com/miekg/dns"

	"github.com/corebox-os/corebox/applets/network/dig/internal/dig"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

const resolvConf = "/etc/resolv.conf"

// resolver reads /etc/resolv.conf. A node without one asks itself, as resolv.conf(5) says.
func resolver() (*dns.ClientConfig, error) {
	config, err := dns.ClientConfigFromFile(resolvConf)
	if errors.Is(err, fs.ErrNotExist) {
		config, err = &dns.ClientConfig{Ndots: 1}, nil
	}
	if err != nil {
		return nil, cli.Cannot("read", resolvConf, err)
	}
	if len(config.Servers) == 0 {
		config.Servers = []string{"127.0.0.1"}
	}
	return config, nil
}

// servers gives the addresses to ask, of the family that is wanted.
func (l lookup) servers(ctx context.Context) ([]dig.Server, error) {
	names := []string{l.server}
	if l.server == "" {
		config, err := resolver()
		if err != nil {
			return nil, err
		}
		names = config.Servers
	}
	var servers []dig.Server
	for _, name := range names {
		addresses, err := addressesOf(ctx, name)
		if err != nil {
			return nil, fmt.Errorf("cannot find the server %s: %w", name, err)
		}
		for _, a := range addresses {
			if l.family == 0 || (l.family == 4) == a.Is4() {
				servers = append(servers, dig.Server{Name: name, Addr: netip.AddrPortFrom(a, l.port)})
			}
		}
	}
	if len(servers) == 0 {
		return nil, fmt.Errorf("cannot query over IPv%d: no server has such an address; name one with @SERVER", l.family)
	}
	return servers, nil
}

func addressesOf(ctx context.Context, name string) ([]netip.Addr, error) {
	if a, err := netip.ParseAddr(name); err == nil {
		return []netip.Addr{a.Unmap()}, nil
	}
	addresses, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
	for i, a := range addresses {
		addresses[i] = a.Unmap()
	}
	return addresses, err
}
