//go:build !client

package discovery

import (
	"time"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// These times follow from the config of the proxy, in package ingress.
const (
	// proxyNotices is how long a proxy may still send requests to a service that was withdrawn.
	proxyNotices = 600 * time.Millisecond
	// proxyDisconnects is how long it may keep an idle connection, counted from the withdrawal.
	proxyDisconnects = 2500 * time.Millisecond
)

// divert makes the proxies give up their connections to a group's containers. They hold new requests meanwhile, whereas a request
// on a connection that is reset would fail. The services come back by themselves, so that nothing delays the opening.
func (d *daemon) divert(group string) drainer.Wait {
	for _, c := range d.engine.List() {
		if group != "" && c.Labels[project.GroupLabel] == group {
			d.registrar.Divert(c.ID, proxyDisconnects)
		}
	}
	return drainer.Wait{Remaining: proxyNotices}
}
