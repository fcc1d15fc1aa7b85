package catalog

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"golang.org/x/crypto/bcrypt"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file checks the settings of sites, and stores the hashes of their passwords for the proxy.

// checkSettings refuses a password that some proxy would not get. Settings in effect pass, so that a proxy which is down prevents no repair.
func (c *Catalog) checkSettings(ctx context.Context, d Draft) error {
	if d.Group == project.ProxyGroup {
		return c.checkNewProxies(ctx, d)
	}
	for _, route := range d.Routes {
		hasItsSettings := func(old project.Route) bool {
			old.IsOpened = route.IsOpened // which is no setting of the owner
			return old.Host == route.Host && reflect.DeepEqual(old.SiteSettings, route.SiteSettings)
		}
		if slices.ContainsFunc(c.InEffect(d.Group).Routes, hasItsSettings) {
			continue
		}
		if err := c.checkProxiesFor(ctx, route, c.ProxyNodes(d)); err != nil {
			return err
		}
	}
	return nil
}

// checkNewProxies is for the nodes that a draft of the proxy adds.
func (c *Catalog) checkNewProxies(ctx context.Context, d Draft) error {
	before := c.selected(c.InEffect(project.ProxyGroup))
	added := slices.DeleteFunc(c.selected(d.Revision), func(node string) bool { return slices.Contains(before, node) })
	for name := range c.Groups {
		for _, route := range c.InEffect(name).Routes {
			if err := c.checkProxiesFor(ctx, route, added); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *Catalog) checkProxiesFor(ctx context.Context, route project.Route, proxies []string) error {
	if !route.IsLocked() || len(proxies) == 0 {
		return nil
	}
	for _, node := range proxies {
		if _, isUp := c.Live[node]; !isUp { // it would boot with its last config
			return fmt.Errorf("the proxy on %s is down, and cannot learn the password of %s; start that node, or move the proxy with 'appctl https --node NODE'", node, route.Host)
		}
	}
	if route.Login.Secret == "" {
		return nil
	}
	value, err := c.secretOfProxies(ctx, route.Login.Secret, proxies)
	if err == nil && value != nil {
		_, err = project.PasswordInSecret(value)
	}
	if err != nil {
		return fmt.Errorf("service %s needs the secret %s with its password: %w", route.Service, route.Login.Secret, err)
	}
	return nil
}

// passwordWrites returns the operations that store the hashes of a draft, and delete the hashes that only forgotten revisions have had.
// A hash has a random salt, so it is no part of a revision.
func (c *Catalog) passwordWrites(ctx context.Context, d Draft, all, kept []rollout.Revision) (ops []keyspace.Write, err error) {
	needed := passwordIDs(kept)
	for _, id := range passwordIDs(all) {
		if !slices.Contains(needed, id) {
			ops = append(ops, keys.Password(d.Group, id).Delete())
		}
	}
	if !slices.ContainsFunc(d.Routes, project.Route.IsLocked) {
		return ops, nil
	}
	services, err := c.servicesOf(ctx, d.Group, d.Text)
	if err != nil {
		return nil, err
	}
	passwords := map[string][]byte{} // a transaction may write a key only once
	for _, s := range services {
		if len(s.Password) > 0 {
			passwords[s.Routes[0].Login.ID] = s.Password
		}
	}
	for id, password := range passwords {
		hash, err := bcrypt.GenerateFromPassword(password, bcrypt.DefaultCost)
		if err != nil {
			return nil, fmt.Errorf("cannot hash the password of a site: %w", err)
		}
		ops = append(ops, keys.Password(d.Group, id).Put(string(hash)))
	}
	return ops, nil
}

func passwordIDs(revisions []rollout.Revision) (ids []string) {
	for _, r := range revisions {
		for _, route := range r.Routes {
			if id := route.Login.ID; id != "" && !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}
