//go:build !client

package discovery

import (
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/dirwatch"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/nameserver"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/settings"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
	"github.com/corebox-os/corebox/pkg/node/resolv"
)

const dnsPort = 53

func readDNSConfig(root local.Root) (nodedconf.DNS, error) {
	text, err := dirwatch.Read(root.Path(DNSFile), settings.MaxSize)
	if errors.Is(err, fs.ErrNotExist) {
		return nodedconf.DNS{}, nil
	} else if err != nil {
		return nodedconf.DNS{}, err
	}
	return nodedconf.ParseDNS(text)
}

// PrepareResolver makes resolv.conf name noded on a node that is in a cluster or configured to
// join one. A container gets its resolver when it starts, which may be before noded does.
func PrepareResolver(root local.Root) error {
	if !exists(root.Path(local.StateFile)) && !exists(root.Path(local.ConfigFile)) {
		return nil
	}
	c, _ := readDNSConfig(root) // noded reports an invalid file, and uses the defaults too
	return prepareDNS(root, c)
}

func prepareDNS(root local.Root, c nodedconf.DNS) error {
	if !c.Disabled {
		if err := nameserver.AddAddress(netip.MustParseAddr(resolv.Local)); err != nil {
			return err
		}
	}
	return resolv.UseLocal(string(root), !c.Disabled)
}

// serveDNS runs the listeners that DNSFile asks for. While the file is invalid, its last valid
// content holds.
func (d *daemon) serveDNS(ctx context.Context) {
	var current atomic.Pointer[nodedconf.DNS]
	locals := &nameserver.Locals{Own: d.Address}
	d.server.Upstreams = (&upstreams{root: d.Root, own: d.Address}).get
	d.server.Access = func(client netip.Addr) nameserver.Access {
		switch {
		case locals.Contains(client):
			return nameserver.Everything
		case slices.ContainsFunc(current.Load().Allow, func(p netip.Prefix) bool { return p.Contains(client) }):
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
func (d *daemon) listen(ctx context.Context, c nodedconf.DNS) {
	report := func(topic string, err error) {
		d.board.set(topic, problems{topic: err})
		d.Report(topic, err)
	}
	serve := func(topic string, address netip.Addr) {
		defer report(topic, nil)
		for ctx.Err() == nil {
			err := prepareDNS(d.Root, c)
			if err == nil {
				err = d.server.Serve(ctx, netip.AddrPortFrom(address, dnsPort), func() { report(topic, nil) })
			}
			if ctx.Err() == nil {
				report(topic, err)
			}
			clock.Sleep(ctx, 2*time.Second)
		}
	}
	if c.Disabled {
		report("local DNS", prepareDNS(d.Root, c))
		return
	}
	var servers sync.WaitGroup
	if len(c.Allow) > 0 {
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

// get returns none in a rehearsal. The node's own programs then ask the next server in resolv.conf, which containers cannot reach.
func (u *upstreams) get() []netip.AddrPort {
	if rehearsal.IsOn(string(u.root)) {
		return nil
	}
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
