//go:build !client

package discovery

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/zone"
)

// noteNodes passes the members' addresses to admitNodes. It has one caller, and never blocks.
func (d *daemon) noteNodes(nodes zone.Nodes) {
	if nodes[d.Node] == nil { // a new replica is empty at first
		return
	}
	select {
	case <-d.members: // it is outdated
	default:
	}
	d.members <- slices.Concat(slices.Collect(maps.Values(nodes))...)
}

// admitNodes tells boxd who may connect to private ports.
func (d *daemon) admitNodes(ctx context.Context) {
	const topic = "private ports"
	defer d.Report(topic, nil)
	var addresses []netip.Addr
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case addresses = <-d.members:
		case <-retry:
		}
		err := hostnet.SetNodes(string(d.Root), addresses)
		d.Report(topic, err)
		retry = nil
		if err != nil {
			retry = time.After(5 * time.Second)
		}
	}
}
