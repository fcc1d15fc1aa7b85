//go:build !client

package provision

import (
	"cmp"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/login/lockout"
	"github.com/corebox-os/corebox/pkg/login/lockout/survey"
	"github.com/corebox-os/corebox/pkg/login/session"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// allowLockoutFile is how a config of any kind asks for a node that no administrator can log in to.
const allowLockoutFile = lockout.AllowFile

// lockoutMark says that the config on trial locks the administrators out. No trial outlives a reboot.
const lockoutMark = "/run/corebox-config-lockout"

// after returns the node's files as some changes would leave them.
func (n *Node) after(changes []change.Change) *plan.Overlay {
	files := &plan.Overlay{System: system{n.tree()}}
	files.Add(changes)
	return files
}

// accessAfter says how an administrator could log in after some changes.
func (n *Node) accessAfter(changes []change.Change) plan.Access {
	files, names, hostname := n.loginFiles(changes)
	return plan.FindAccess(files, names, hostname, time.Now())
}

// loginFiles returns what the parsers of sshd and sudo need of the node after some changes.
func (n *Node) loginFiles(changes []change.Change) (files *plan.Overlay, names []string, hostname string) {
	names = glob(os.DirFS(n.Root), "etc/sudoers.d/*", "etc/ssh/*/*", "etc/corebox/firewall.d/*", "etc/systemd/system/sshd.service", "etc/systemd/system/sshd.service.d/*")
	for _, c := range changes {
		names = append(names, c.Path)
	}
	files = n.after(slices.Concat(changes, n.coveredKeys(changes)))
	return files, names, strings.TrimSpace(string(keyFiles{files}.entry(hostnameFile).Data))
}

func (n *Node) allowsLockout(changes []change.Change) bool {
	return keyFiles{n.after(changes)}.entry(allowLockoutFile).Kind != change.Absent
}

// checkAccess refuses changes that take away the last way for an administrator to log in.
func (n *Node) checkAccess(changes []change.Change) error { return n.checkFurtherAccess(nil, changes) }

// checkFurtherAccess is checkAccess for changes on top of pending ones.
func (n *Node) checkFurtherAccess(pending, further []change.Change) error {
	return n.checkAccessSince(n.accessAfter(pending), slices.Concat(pending, further))
}

func (n *Node) checkAccessSince(before plan.Access, changes []change.Change) error {
	after := n.accessAfter(changes)
	loss := cmp.Or(before.Loss(after), n.checkReach(before.Reach, after.Reach, changes))
	if loss == nil || n.allowsLockout(changes) {
		return nil
	}
	if covered := n.coveredKeys(changes); len(covered) > 0 {
		loss = fmt.Errorf("%w, since a new mount would hide %s", loss, covered[0].Path)
	}
	return fmt.Errorf("no administrator could log in with this config: %w; "+
		"keep one's SSH access or, for a node without logins, have the config create %s", loss, allowLockoutFile)
}

// checkReach adds to the files what the running node knows: where sshd has listened, the network, and who is logged in.
func (n *Node) checkReach(before, after lockout.Node, changes []change.Change) error {
	if hasSameReach(before, after) { // as in every deploy
		return nil
	}
	if n.running != nil { // the files may have edits that were refused
		var err error
		if before, err = n.running(n.Root); err != nil {
			return err
		}
	}
	after.Ports = before.Moved(before.SSHD)
	if !slices.ContainsFunc(changes, changesNetwork) {
		after.Network = before.Network
	}
	logins := survey.Logins(n.Root, before.Network)
	if slices.ContainsFunc(changes, replacesInterface) {
		for i := range logins {
			logins[i].Interface = ""
		}
	}
	return lockout.Check(before, after, logins)
}

func hasSameReach(a, b lockout.Node) bool {
	return slices.Equal(a.SSHD, b.SSHD) && reflect.DeepEqual(a.Firewall, b.Firewall)
}

// lostAccess names the keys, ports and hosts that some changes take SSH from. Unlike checkReach, it asks for no login and heeds no allowLockoutFile.
func (n *Node) lostAccess(changes []change.Change) (lost plan.Losses, err error) {
	now, next := n.accessAfter(nil), n.accessAfter(changes)
	before, after := now.Reach, next.Reach
	if n.running != nil && !hasSameReach(before, after) { // the files may have edits that were refused
		if before, err = n.running(n.Root); err != nil {
			return lost, err
		}
	}
	before.SSHDIsOff, after.SSHDIsOff = now.SSHIsOff, next.SSHIsOff
	after.Ports = before.Moved(before.SSHD)
	lost.AdminKeys = now.LostAdminKeys(next)
	lost.Ports = lockout.LostPorts(before, after)
	lost.Sources = lockout.LostSources(before, after)
	if len(lost.Sources) > 0 {
		lost.SourcesLeft = after.Sources()
	}
	return lost, nil
}

func changesNetwork(c change.Change) bool { return strings.HasPrefix(c.Path, "/etc/systemd/network/") }

// replacesInterface reports whether connections may arrive on an interface of another name after a change.
func replacesInterface(c change.Change) bool {
	text := string(c.Old.Data) + string(c.New.Data)
	stacksDevice := slices.ContainsFunc([]string{"Bridge=", "Bond=", "VLAN="}, func(key string) bool { return strings.Contains(text, key) })
	return changesNetwork(c) && (stacksDevice || strings.HasSuffix(c.Path, ".link"))
}

// checkOwnAccess lets a trial pass, which ends by itself. It leaves the refusal to checkTrialAccess.
func (n *Node) checkOwnAccess(changes []change.Change, isTrial bool) error {
	loss, mark := n.checkAccess(changes), n.path(lockoutMark)
	if loss == nil {
		return os.RemoveAll(mark)
	}
	if !isTrial {
		return loss
	}
	n.warn(loss)
	return os.WriteFile(mark, nil, 0o600)
}

// checkTrialAccess fails if the config on trial has locked the administrators out, and none has SSH access again.
func (n *Node) checkTrialAccess() error {
	if !n.exists(lockoutMark) {
		return nil
	}
	return n.checkAccessSince(plan.Access{}, nil)
}

// warnOfLockout is for a first boot. It refuses nothing: there is no earlier login to keep, and a node
// without its config would be of no more use.
func (b *boot) warnOfLockout() {
	loss := plan.Access{}.Loss(b.accessAfter(nil))
	credentials := glob(b.Host.Root, keyCredentials)
	if loss == nil || b.allowsLockout(nil) || len(credentials) > 0 || session.IsDevelopment(b.Host.Root) {
		return
	}
	text := fmt.Sprintf("no administrator can log in over SSH: %v.\n"+
		"Add a key at the platform and restart, or create the node again with a corrected config.\n"+
		"For a node without logins, have the config create %s", loss, allowLockoutFile)
	b.logf("warning: %s", text)
	b.warn(b.writeFile(noticeFile, "Warning: "+strings.ReplaceAll(text, `\`, `\\`)+".\n\n"))
}
