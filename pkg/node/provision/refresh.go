//go:build !client

package provision

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/kargs"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// A refresh applies the difference between the platform's last offer and its present one to a
// running node. It has two transactions: the network, which downloads may need, and then the rest.
// Each stores the offer as far as it has been taken, so that a power cut repeats no decision.
type refresh struct {
	*boot
	data source.Data
	// last is the offer before this refresh, and next becomes the one after it.
	last, next offer
	own        applied
	// superseded says that the owner has applied a config in place of the platform's.
	superseded bool
	pending    plan.Overlay
	// standIn is the part of the last offer that takes the place of a missing one.
	standIn []byte
}

// refusedOffer is ErrRefused for a refresh, which takes the keys and the network all the same.
type refusedOffer struct{}

func (refusedOffer) Error() string { return "the config has errors" }
func (refusedOffer) Unwrap() error { return ErrRefused }

func (b *boot) newRefresh(data source.Data) (r *refresh, err error) {
	r = &refresh{boot: b, data: data}
	r.last, _, err = b.offer()
	if err != nil {
		return nil, err
	}
	r.own, _, err = b.applied()
	if err != nil {
		return nil, err
	}
	differs := r.own.Document != nil && !bytes.Equal(r.own.Document, r.last.Document)
	r.superseded = r.own.Superseded || differs
	r.next = r.last
	r.pending = plan.Overlay{System: system{b.tree()}}
	return r, nil
}

// takeOffer brings the node up to date with the offer for an instance. A copy is about to reboot.
func (b *boot) takeOffer(ctx context.Context, data source.Data, instance string, isCopy bool) error {
	r, err := b.newRefresh(data)
	if err != nil {
		return err
	}
	r.fillMissing()
	vendorErr := r.replaceBrokenVendorData()

	var networkErr error
	if data.HasNetwork() || isCopy { // a copy must not keep the original's address
		networkErr = r.takeNetwork(ctx)
	}
	if err := r.store(false); err != nil {
		return err
	}
	r.findRevoked()
	withoutConfig := *r
	configErr := r.takeConfig(ctx)
	r.takeLogins()
	if lockout := r.checkAccess(r.pending.Changes); lockout != nil {
		*r, configErr = withoutConfig, lockout
		r.takeLogins()
	}
	failure := errors.Join(networkErr, vendorErr, configErr)
	if failure == nil { // otherwise the next boot tries again
		r.next.Instance = instance
	}
	return errors.Join(failure, r.store(isCopy))
}

// fillMissing puts the last offer's user data or vendor data in place of one that is gone. Owners
// detach them because of the secrets in them, and a snippet may lie on the storage of one host.
func (r *refresh) fillMissing() {
	if len(r.data.Vendor) == 0 { // the user data may be what `nodectl config show` has printed
		r.data.Config, r.data.Vendor = config.SplitVendorData(r.data.Config)
	}
	user, vendor := config.SplitVendorData(r.last.Document)
	scope, vendorIsGone := config.ScopeOf(r.data.Config), config.ScopeOf(r.data.Vendor) == config.ScopeNothing
	wasOwners := slices.Contains([]config.Scope{config.ScopeLogin, config.ScopeConfig}, config.ScopeOf(user))
	onProxmox := regexp.MustCompile(` [0-9a-f]{40}$`).MatchString(r.data.Instance()) // a hash of the drive
	switch {
	case scope == config.ScopeNothing && vendorIsGone:
		r.data.Config, r.data.Vendor = nil, nil // takeConfig has nothing to compare
		return
	case scope == config.ScopeNothing:
		r.data.Config, r.standIn = user, user
	case scope == config.ScopeGenerated && wasOwners && onProxmox:
		// Proxmox sends its own user data in place of a detached one. That counts as metadata.
		r.logf("the user data now has only a login and a host name, so the node keeps the earlier config")
		generated := loadOffline(r.data.Config)
		for _, g := range configGrants(generated) {
			r.data.Keys = append(r.data.Keys, g.Line)
		}
		r.data.Hostname = strings.TrimSpace(string(generated.Contents[hostnameFile]))
		r.data.Config, r.standIn = user, user
	}
	if vendorIsGone {
		r.data.Vendor, r.standIn = vendor, config.WithVendorData(r.standIn, vendor)
	}
}

func (r *refresh) takeLogins() {
	r.takeHostname()
	r.next.PlatformKeys = platformGrants(r.data.Keys, r.next.DefaultUser)
	r.takeKeys()
	r.takePasswords()
}

// store commits the pending changes with the records that describe them, and activates them.
// Before a reboot it starts no unit, which would be cut short.
func (r *refresh) store(beforeReboot bool) error {
	changes := r.pending.Net()
	r.pending = plan.Overlay{System: r.pending.System}
	all := slices.Clone(changes)
	offered, err := json.Marshal(r.next)
	if err != nil {
		return err
	}
	records := map[string][]byte{offerFile: offered}
	if r.own.Document != nil {
		records[appliedFile], err = json.Marshal(r.own)
	}
	if err != nil {
		return err
	}
	for name, text := range records {
		old, err := r.tree().Lookup(name)
		if err != nil {
			return err
		}
		all = append(all, change.Change{Path: name, Old: old, New: change.NewFile(0o600, string(text))})
	}
	inEffect := slices.DeleteFunc(slices.Clone(changes), func(c change.Change) bool { return beforeReboot && path.Dir(c.Path) != kargs.Dir })
	sw := r.forceSwitch(inEffect, nil)
	if err := sw.begin(func() error { return r.commit(all) }); err != nil {
		return err
	}
	for _, c := range changes {
		r.logf("%v", c)
	}
	r.warn(sw.finish())
	return nil
}

// merge returns a Merge from an earlier record, on top of the pending changes.
func (r *refresh) merge(before plan.Record) plan.Merge {
	m := plan.Merge{System: &r.pending, Before: before}
	if r.superseded {
		m.Owner = r.own.Record
		m.Owner.Written = maps.Clone(m.Owner.Written)
		maps.DeleteFunc(m.Owner.Written, func(name, _ string) bool { return slices.Contains(r.own.Later, name) })
	}
	return m
}

func (r *refresh) take(merged plan.Merged) {
	for _, what := range merged.Left {
		r.logf("the platform has changed %s, but the node keeps its own", what)
	}
	r.pending.Add(merged.Changes)
}

func (r *refresh) takeNetwork(ctx context.Context) error {
	files, err := r.networkFiles(ctx, r.data)
	if err != nil {
		return errors.New("the network cannot be set up as described, so it stays as it was")
	}
	changes, err := r.networkChanges(files)
	if err != nil {
		return err
	}
	r.next.Files = sideFiles("", files)
	r.take(r.merge(r.last.Files).Files(changes, r.next.Files))
	r.next.Files = r.next.Files.With([]change.Change{{Path: hostnameFile}}, r.last.Files)
	return nil
}

func (r *refresh) takeHostname() {
	if r.data.Hostname == "" {
		return
	}
	name := sideFiles(r.data.Hostname, nil)
	r.next.Files = r.next.Files.With([]change.Change{{Path: hostnameFile}}, name)
	if _, inConfig := r.next.Record.Written[hostnameFile]; inConfig || r.next.PreserveHostname {
		return
	}
	changes := r.platformFileOn(&r.pending, true, hostnameOf(), r.data.Hostname)
	r.take(r.merge(r.last.Files).Files(changes, name))
}

// takeConfig merges the user data. If that has an error, the node keeps the earlier one, but for its keys.
func (r *refresh) takeConfig(ctx context.Context) error {
	d := r.document(r.data)
	isEmpty := len(bytes.TrimSpace(d.Text)) == 0
	isSame := bytes.Equal(d.Text, r.last.Document) && !r.last.UsesAddress && !r.last.RefusedKeys
	if isEmpty || isSame {
		return nil
	}
	var report document.Report
	defer func() { r.logf("%s", &report) }()
	c, usesAddress := r.loadNotingAddress(ctx, d, &report)
	r.checkUnchangedDisks(c, r.own, "leave them as they were, or use mkfs.ext4 and a mount unit", &report)
	before := r.last.Record
	if _, inConfig := before.Written[hostnameFile]; !inConfig && setsFile(c, hostnameFile) {
		before = before.With([]change.Change{{Path: hostnameFile}}, r.last.Files)
	}
	merged := r.merge(before).Config(c, &report)
	if report.Failed() {
		r.offerKeysOf(c)
		return fmt.Errorf("%w: %s", refusedOffer{}, report.Errors()[0])
	}
	merged.Changes = slices.DeleteFunc(merged.Changes, func(made change.Change) bool { return r.holdsBack(c, made) })
	r.take(merged)
	r.next.setConfig(d, c, merged.Record)
	r.next.UsesAddress = usesAddress
	r.keepRefusedKeys()

	r.own.Record = r.own.Record.With(merged.Changes, merged.Record)
	r.own.Superseded = r.superseded
	if r.superseded {
		for _, made := range merged.Changes {
			r.markLater(made.Path)
		}
		return nil
	}
	r.own.Document = d.Text
	r.own.Record.Users, r.own.Record.Accounts, r.own.Record.Enabled = merged.Record.Users, merged.Record.Accounts, merged.Record.Enabled
	return nil
}

func (r *refresh) markLater(what string) {
	if r.superseded && !slices.Contains(r.own.Later, what) {
		r.own.Later = append(r.own.Later, what)
	}
}

// holdsBack reports whether a change that the user data asks for must not be made.
func (r *refresh) holdsBack(c *config.Config, made change.Change) bool {
	bringsBack := func(key string) bool { return bytes.Contains(made.New.Data, []byte(key)) }
	switch {
	case holdsKeys(made.Path) && slices.ContainsFunc(slices.Concat(r.next.Revoked, r.last.Doubted), bringsBack):
		r.logf("not writing %s: it has an SSH key that was removed on this node", made.Path)
		return true
	case made.Path == hostnameFile:
		return c.PreserveHostname
	}
	// Without its mount, a service would start on an empty directory.
	return isMountUnit(made.Path) && made.New.Kind == change.Absent && !usesDisks(c) && r.own.hasDisks()
}

func isMountUnit(file string) bool {
	mounts := path.Ext(file) == ".mount" || path.Ext(file) == ".swap"
	return mounts && strings.HasPrefix(file, "/etc/systemd/system/")
}
