package discovery

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/dirwatch"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/nameserver"
	"github.com/corebox-os/corebox/pkg/cluster/internal/settings"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/node/resolv"
)

const dnsPort = 53

// dnsConfig is DNSFile.
type dnsConfig struct {
	disabled bool
	allow    []netip.Prefix // other hosts that may query the zone at the node's address
}

func readDNSConfig(root local.Root) (dnsConfig, error) {
	text, err := dirwatch.Read(root.Path(DNSFile), settings.MaxSize)
	if errors.Is(err, fs.ErrNotExist) {
		return dnsConfig{}, nil
	} else if err != nil {
		return dnsConfig{}, err
	}
	return parseDNSConfig(text)
}

func (c *dnsConfig) setEnabled(text string) error {
	c.disabled = slices.Contains([]string{"no", "false", "off", "0"}, strings.ToLower(text))
	if !c.disabled && !slices.Contains([]string{"yes", "true", "on", "1"}, strings.ToLower(text)) {
		return fmt.Errorf("%q is neither yes nor no", text)
	}
	return nil
}

func (c *dnsConfig) setAllow(text string) error {
	for word := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		subnet, err := netip.ParsePrefix(word)
		if address, notAddress := netip.ParseAddr(word); notAddress == nil {
			subnet, err = address.Prefix(address.BitLen())
		}
		if err != nil {
			return fmt.Errorf("%q is neither an address nor a subnet", word)
		}
		c.allow = append(c.allow, subnet)
	}
	return nil
}

// PrepareResolver makes resolv.conf name noded on a node that is in a cluster or configured to
// join one. A container gets its resolver when it starts, which may be before noded does.
func PrepareResolver(root local.Root) error {
	if !exists(root.Path(local.StateFile)) && !exists(root.Path(local.ConfigFile)) {
		return nil
	}
	c, _ := readDNSConfig(root) // noded reports an invalid file, and uses the defaults too
	return c.prepare(root)
}

func (c dnsConfig) prepare(root local.Root) error {
	if !c.disabled {
		if err := nameserver.AddAddress(netip.MustParseAddr(resolv.Local)); err != nil {
			return err
		}
	}
	return resolv.UseLocal(string(root), !c.disabled)
}

// serveDNS runs the listeners that DNSFile asks for. While the file is invalid, its last valid
// content holds.
func (d *daemon) serveDNS(ctx context.Context) {
	var current atomic.Pointer[dnsConfig]
	locals := &nameserver.Locals{Own: d.Address}
	d.server.Upstreams = (&upstreams{root: d.Root, own: d.Address}).get
	d.server.Access = func(client netip.Addr) nameserver.Access {
		switch {
		case locals.Contains(client):
			return nameserver.Everything
		case slices.ContainsFunc(current.Load().allow, func(p netip.Prefix) bool { return p.Contains(client) }):
			return nameserver.ZoneOnly
		}
		return nameserver.Nothing
	}
	stop := func() {}
	dirwatch.Run(ctx, []string{filepath.Dir(d.Root.Path(DNSFile))}, func() {
		c, err := readDNSConfig(d.Root)
		invalid := problems{d.Root.Path(DNSFile): err}
		d.board.set("dns", invalid)
		d.Report("dns", invalid.first())
		old := current.Load()
		edited := old != nil && err == nil && !reflect.DeepEqual(c, *old)
		if old == nil || edited {
			stop()
			current.Store(&c)
			stop = start(ctx, func(ctx context.Context) { d.listen(ctx, c) })
		}
	})
	stop()
}

// listen retries until ctx ends: another program may hold the port for a while.
func (d *daemon) listen(ctx context.Context, c dnsConfig) {
	report := func(topic string, err error) {
		d.board.set(topic, problems{topic: err})
		d.Report(topic, err)
	}
	serve := func(topic string, address netip.Addr) {
		defer report(topic, nil)
		for ctx.Err() == nil {
			err := c.prepare(d.Root)
			if err == nil {
				err = d.server.Serve(ctx, netip.AddrPortFrom(address, dnsPort), func() { report(topic, nil) })
			}
			if ctx.Err() == nil {
				report(topic, err)
			}
			select {
			case <-ctx.Done():
			case <-time.After(2 * time.Second):
			}
		}
	}
	if c.disabled {
		report("local DNS", c.prepare(d.Root))
		return
	}
	var servers sync.WaitGroup
	if len(c.allow) > 0 {
		servers.Go(func() { serve("remote DNS", d.Address) })
	}
	serve("local DNS", netip.MustParseAddr(resolv.Local))
	servers.Wait()
}

// upstreams are the other name servers of /etc/resolv.conf or, if that has none, the network's.
type upstreams struct {
	root local.Root
	own  netip.Addr

	mu      sync.Mutex
	servers []netip.AddrPort
	read    time.Time
}

func (u *upstreams) get() []netip.AddrPort {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.servers) > 0 && time.Since(u.read) < time.Second {
		return u.servers
	}
	u.servers, u.read = nil, time.Now()
	for _, path := range []string{"/etc/resolv.conf", resolv.Conf} {
		file, err := dns.ClientConfigFromFile(u.root.Path(path))
		if err != nil || len(u.servers) > 0 {
			continue
		}
		for _, server := range file.Servers {
			if address, err := netip.ParseAddr(server); err == nil && server != resolv.Local && address != u.own {
				u.servers = append(u.servers, netip.AddrPortFrom(address, dnsPort))
			}
		}
	}
	return u.servers
}
