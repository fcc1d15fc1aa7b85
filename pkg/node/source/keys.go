//go:build !client

package source

import (
	"context"
	"slices"

	"github.com/corebox-os/corebox/pkg/login/authorized"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// AdminKeys returns the valid SSH keys, as lines of authorized_keys, of those whom the node's
// source lets become root: the platform's keys, and those that the config gives to root, core
// and users with sudo. The config may have errors. After an error in the source, it returns the
// keys that it has found until then.
func (h Host) AdminKeys(ctx context.Context) ([]string, error) {
	data, err := h.find(ctx)
	if data.isCarried() && err == nil {
		return h.rescueKeys(ctx, data)
	}
	keys, _ := h.adminKeysIn(ctx, data)
	return keys, err
}

// adminKeysIn also reports whether it could read all that the config includes.
func (h Host) adminKeysIn(ctx context.Context, data Data) (keys []string, isComplete bool) {
	keys = slices.DeleteFunc(data.Keys, func(key string) bool { return authorized.Check(key) != nil })
	options := config.Options{OnlyConfigs: true, Fetch: func(r config.Request) ([]byte, error) { return h.Fetch(ctx, r) }}
	c := config.Load(data.Name, config.WithVendorData(data.Config, data.Vendor), options, new(document.Report))
	for _, login := range c.Logins() {
		for _, key := range login.User.SSHAuthorizedKeys {
			if login.Admin && !slices.Contains(keys, string(key)) {
				keys = append(keys, string(key))
			}
		}
	}
	return keys, !c.Partial
}
