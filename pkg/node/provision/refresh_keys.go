//go:build !client

package provision

import (
	"path"
	"slices"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/login/authorized"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/source"
)

func (o offer) grants() []grant { return slices.Concat(o.Keys, o.PlatformKeys) }

// findRevoked notes the keys of the last offer that are no longer where the node put them. No later
// offer brings one of them back, for any user.
func (r *refresh) findRevoked() {
	files := keyFiles{&r.pending}
	r.next.Revoked = slices.Clone(r.last.Revoked)
	for _, g := range r.last.grants() {
		key := keyOf(g.Line)
		neverAdded := slices.Contains(r.last.Doubted, key) || slices.Contains(r.last.Failed, g)
		if key != "" && !files.has(g) && !neverAdded && !slices.Contains(r.next.Revoked, key) {
			r.next.Revoked = append(r.next.Revoked, key)
		}
	}
}

// doubtMissingKeys marks the keys of an adopted offer that the node lacks.
func (n *Node) doubtMissingKeys() error {
	o, _, err := n.offer()
	if err != nil {
		return err
	}
	files := keyFiles{n.after(nil)}
	for _, g := range o.grants() {
		if !files.has(g) {
			o.Doubted = append(o.Doubted, keyOf(g.Line))
			n.logf("warning: not adding an SSH key for %s; to add it, remove it at the platform, restart, and add it again: %s", g.User, g.Line)
		}
	}
	return n.saveOffer(o)
}

// takeKeys adds the keys that are new in the offer, and removes those that it no longer has.
func (r *refresh) takeKeys() {
	files := keyFiles{&r.pending}
	before, after := r.last.grants(), r.next.grants()
	r.next.Failed, r.next.Doubted, r.next.Withdrawn = nil, nil, nil
	r.forgiveReentered(before, after)
	for _, g := range after {
		isSettled := slices.Contains(before, g) && !slices.Contains(r.last.Failed, g)
		switch {
		case slices.Contains(r.last.Doubted, keyOf(g.Line)):
			r.next.Doubted = append(r.next.Doubted, keyOf(g.Line))
		case isSettled, files.has(g):
		case slices.Contains(r.next.Revoked, keyOf(g.Line)):
			r.logf("not adding an SSH key for %s, because it was removed on this node: %s", g.User, g.Line)
		case files.add(g):
			r.markLater(g.Line)
		default:
			r.logf("warning: cannot add an SSH key for %s: there is no such user, or no directory for its keys", g.User)
			r.next.Failed = append(r.next.Failed, g)
		}
	}
	for _, g := range before {
		removal, lines := files.without(g, !hasKey(after, g))
		switch {
		case slices.Contains(after, g), lines == 0:
		case r.ownerLists(g):
			r.logf("the platform has withdrawn an SSH key of %s, but the applied config has it: %s", g.User, g.Line)
		case r.isLastWayIn(removal, lines):
			r.logf("the platform has withdrawn an SSH key of %s, but no administrator could log in without it: %s", g.User, g.Line)
			r.next.PlatformKeys = append(r.next.PlatformKeys, g) // it goes when there is another
			r.next.Withdrawn = append(r.next.Withdrawn, g)
		default:
			files.Add([]change.Change{removal})
		}
	}
	r.recordKeyFiles()
}

// dropWithdrawnKeys follows a config of the owner's, which may have made them needless.
func (n *Node) dropWithdrawnKeys() error {
	r, err := (&boot{Node: n}).newRefresh(source.Data{})
	if err != nil || len(r.last.Withdrawn) == 0 {
		return err
	}
	r.next.PlatformKeys = slices.DeleteFunc(slices.Clone(r.last.PlatformKeys), func(g grant) bool { return slices.Contains(r.last.Withdrawn, g) })
	r.findRevoked()
	r.takeKeys()
	return r.store(false)
}

// isLastWayIn also holds for the node's very last key, whose user may get to be root by other means than sudo.
func (r *refresh) isLastWayIn(removal change.Change, lines int) bool {
	isLastKey := keyFiles{&r.pending}.count(r.Host.Root) == lines
	if isLastKey && !r.allowsLockout(r.pending.Changes) {
		return true
	}
	return r.checkFurtherAccess(r.pending.Changes, []change.Change{removal}) != nil
}

// keepRefusedKeys is for a source that was refused and is now missing. The version that stands in for
// it is older than its keys, and must not undo them.
func (r *refresh) keepRefusedKeys() {
	if !r.last.RefusedKeys || len(r.standIn) == 0 {
		return
	}
	older, accepted := configGrants(loadOffline(r.standIn)), configGrants(loadOffline(r.last.Document))
	r.next.Keys = slices.DeleteFunc(r.next.Keys, func(g grant) bool { return hasKey(older, g) && !hasKey(r.last.Keys, g) })
	for _, g := range r.last.Keys {
		if !hasKey(accepted, g) && !hasKey(r.next.Keys, g) {
			r.next.Keys = append(r.next.Keys, g)
		}
	}
	r.next.RefusedKeys = true
}

// forgiveReentered is the way back into a node that admits no administrator: a revoked key counts
// again if the owner has taken it out at the platform, and now enters it anew.
func (r *refresh) forgiveReentered(before, after []grant) {
	if r.accessAfter(nil).NoSSH == nil {
		return
	}
	for _, g := range after {
		if !hasKey(before, g) {
			r.next.Revoked = slices.DeleteFunc(slices.Clone(r.next.Revoked), func(key string) bool { return key == keyOf(g.Line) })
		}
	}
}

// offerKeysOf lets a config that is refused change the keys of its users, as at a first boot. The
// new owner of a copy could otherwise not log in to see why.
func (r *refresh) offerKeysOf(refused *config.Config) {
	users := lists.Map(admissible(refused), func(login config.Login) types.PasswdUser { return login.User })
	grants := configGrants(accountsOnly(users))
	grants = slices.DeleteFunc(grants, func(g grant) bool { return authorized.Check(g.Line) != nil })
	others := slices.DeleteFunc(slices.Clone(r.last.Keys), func(old grant) bool {
		return slices.ContainsFunc(grants, func(g grant) bool { return g.User == old.User })
	})
	r.next.Keys, r.next.RefusedKeys = append(others, grants...), true
}

// ownerLists reports whether the config that the owner has applied gives a key.
func (r *refresh) ownerLists(g grant) bool {
	name, _, _, _ := keyFiles{&r.pending}.locate(g)
	_, inConfig := r.own.Record.Written[name]
	return r.superseded && inConfig && !slices.Contains(r.own.Later, g.Line)
}

// recordKeyFiles counts the changed files in plan.KeysDir to the node's config, as at a first
// boot. The next `nodectl config apply` then revokes the keys that it does not list.
func (r *refresh) recordKeyFiles() {
	for _, c := range r.pending.Net() {
		intact := r.own.Record.Written[c.Path] == c.Old.Fingerprint() || c.Old.Kind == change.Absent
		if path.Dir(c.Path) != plan.KeysDir || !intact {
			continue
		}
		r.own.Record = r.own.Record.With([]change.Change{c}, plan.Record{
			Original: map[string]change.Entry{c.Path: {}}, Written: map[string]string{c.Path: c.New.Fingerprint()},
		})
	}
}
