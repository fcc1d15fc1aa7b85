//go:build !client

package provision

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/boot/firstboot"
	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/login/session"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/internal/network"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/source"
)

const (
	// firstBootFlag is what systemd tests for ConditionFirstBoot=.
	firstBootFlag = "/run/systemd/first-boot"
	// noticeFile is shown above the login prompt of every console.
	noticeFile = "/run/issue.d/50-config.issue"
	// refusedCheck fails until the node has a config.
	refusedCheck = "/run/corebox/health.d/06-config"
	stateLost    = "/run/corebox/state-lost"
	// keyCredentials matches the SSH keys that a hypervisor passes to systemd.
	keyCredentials = "run/credentials/@system/ssh.*authorized_keys*"

	// bootLimit leaves time to show an error before boot-complete.target gives up.
	bootLimit = 8 * time.Minute
	// driveWait is how long a node that nobody could log in to waits for a slow drive.
	driveWait = 5 * time.Second
)

var errNoConfig = errors.New("no config and no SSH key were found, so nobody can log in")

// A boot collects what has changed since systemd read its configuration.
type boot struct {
	*Node
	changes []change.Change
	report  document.Report
	// admitted are the users who have the keys of a config that was refused.
	admitted []string
	// rebooting says that the boot ends here, to encrypt or mirror STATE, or for the kernel arguments of the config.
	rebooting bool
	// holdState leaves the boot disk's free space to the config of a later boot.
	holdState bool
	// used says that somebody could log in to an earlier boot, so that STATE may hold their data.
	used bool
	// network has the files of the platform's network.
	network []network.File
	// usesAddress says that the platform's config depends on one of the node's addresses.
	usesAddress bool
	// filledDisks says that a template's copy has set up blank disks.
	filledDisks bool
}

func (n *Node) state() firstboot.State { return firstboot.State(n.path("/var")) }

// Boot rolls back an interrupted or unconfirmed config and, at the first boot, applies the
// one that the node was started with. If that fails, the next boot is a first boot again.
func (n *Node) Boot(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, bootLimit)
	defer cancel()
	b := &boot{Node: n}
	err := n.locked(func() error { return b.run(ctx) })
	n.logf("%s", &b.report)
	if b.rebooting {
		return err
	}
	n.warn(n.activateInBoot(b.changes))
	switch {
	case err == nil:
		return nil
	case errors.Is(err, errNoConfig):
		return b.notice(err)
	case b.installRule() != "": // install has left its own notice
		return err
	}
	if unwritten := b.notice(err); unwritten != nil {
		return errors.Join(err, unwritten)
	}
	return errors.Join(err, b.failHealth(refusedCheck))
}

func (b *boot) run(ctx context.Context) (err error) {
	b.keepEdits()
	b.changes, err = b.undoLog().Rollback()
	if err != nil {
		return err
	}
	if len(b.changes) > 0 {
		b.logf("rolled back a config that was interrupted or not confirmed")
	}
	if err := b.followFallback(); err != nil { // the slot that has to work must not fail for it
		b.logf("warning: cannot record which configs the fallback has undone: %v", err)
	}
	if !b.state().Pending() {
		return nil
	}
	if rule := b.installRule(); rule != "" {
		return b.install(ctx, rule)
	}
	if b.exists(copyFile) {
		return b.completeCopy(ctx)
	}
	unprovisioned := !b.exists(appliedFile) || b.exists(cloneFile)
	if unprovisioned {
		b.holdState = true // until a config has been read
		err = b.provision(ctx)
	}
	if b.rebooting { // to encrypt or mirror STATE
		return err
	}
	if failure := b.settleKeys(); failure != nil { // also after a refusal, which has installed keys
		err = errors.Join(err, failure)
	}
	if err == nil {
		err = os.RemoveAll(b.path(cloneFile))
	}
	if err == nil {
		err = b.finishEncryption()
	}
	b.tellPlatform(ctx, err) // also if it was provisioned earlier: power may have failed before the report
	if err == nil || !b.holdState {
		b.growState()
	}
	if err != nil || b.exists(stateLost) {
		return err
	}
	if unprovisioned {
		b.rebooting = b.rebootForArguments() || b.rebootForDisks()
	}
	if b.rebooting {
		return nil
	}
	return os.WriteFile(b.path(firstBootFlag), nil, 0o644)
}

func (b *boot) provision(ctx context.Context) (err error) {
	b.used = b.hadLogins()
	data, err := b.findTrusted(func() (source.Data, error) { return b.find(ctx) })
	defer func() {
		if err != nil {
			b.noteUse(data)
		}
	}()
	if err != nil {
		return err
	}
	if err := b.recordInstance(data); err != nil {
		return err
	}
	for _, warning := range data.Warnings {
		b.logf("warning: %s", warning)
	}
	data.Keys = append(data.Keys, b.headerKeys()...)
	// The platform's keys are not part of the config: they let the owner in to correct it.
	if err := b.commit(b.platformChanges(data)); err != nil {
		return err
	}
	if err := b.writeCarried(data); err != nil {
		return err
	}
	d := b.document(data)
	if err := b.platformNetwork(ctx, data); err != nil {
		offline := config.Load(d.Name, d.Text, config.Options{}, new(document.Report))
		return errors.Join(err, b.admitOwner(offline))
	}
	if len(bytes.TrimSpace(d.Text)) == 0 {
		if len(data.Keys) == 0 && !b.reachable() {
			return errNoConfig
		}
		if err := b.fillTemplateDisks(ctx, data); err != nil {
			return err
		}
		return b.recordOffer(data, b.network, d, new(config.Config), plan.Record{})
	}
	var c *config.Config
	c, b.usesAddress = b.loadNotingAddress(ctx, d, &b.report)
	b.holdState = mayPartition(d, c)
	if b.exists(stateLost) {
		b.logf("STATE is unavailable: applying only the accounts and the access settings of the config")
		keepAccess(c)
		c.Storage.Files = slices.DeleteFunc(c.Storage.Files, b.supersededByHeader)
	}
	if b.exists(live.ESPDir) {
		keepReachability(c)
	}
	keepsDisks := b.keepsDisks()
	b.used = b.used || b.exists(cloneFile) // it has the original's data
	changes, err := b.plan(d, c, keepsDisks, &b.report)
	if err == nil {
		err = b.prepareState(ctx, c, func() error { return b.encryptState(c, data) })
	}
	if b.rebooting {
		return err
	}
	toSetUp := c
	if err == nil && keepsDisks {
		toSetUp, err = b.blankDisks(ctx, c)
	}
	if err == nil && usesDisks(toSetUp) {
		b.filledDisks = keepsDisks
		err = b.applyWithDisks(ctx, d, c, toSetUp, data)
	} else if err == nil {
		err = b.commit(changes)
	}
	if err != nil {
		return errors.Join(err, b.admitOwner(c))
	}
	b.logf("applied the config from %s", d.Name)
	if err := b.commit(b.lostPlatformChanges(c, data)); err != nil {
		return err
	}
	if err := b.commit(b.defaultUserChanges(c, data)); err != nil {
		return err
	}
	b.warnOfLockout()
	own, _, err := b.applied()
	if err != nil {
		return err
	}
	return b.recordOffer(data, b.network, d, c, own.Record)
}

func (b *boot) find(ctx context.Context) (data source.Data, err error) {
	if !b.exists("/sys/firmware/qemu_fw_cfg") {
		_ = b.Run("modprobe", "qemu_fw_cfg") // fails only where it is of no use
	}
	data, err = b.Host.Find(ctx)
	if err == nil && data.Name == "" && !b.reachable() {
		warnings := data.Warnings
		defer func() { data.Warnings = append(warnings, data.Warnings...) }()
		poll(ctx, driveWait, func() bool {
			data, err = b.Host.Drives()
			return err != nil || data.Name != ""
		})
	}
	return data, err
}

// reachable reports whether somebody can log in without a config.
func (n *Node) reachable() bool {
	return session.IsDevelopment(n.Host.Root) || len(glob(n.Host.Root, keyCredentials, "etc/ssh/authorized_keys.d/*")) > 0
}

func (b *boot) commit(changes []change.Change) error {
	if len(changes) == 0 {
		return nil
	}
	if err := b.begin(changes); err != nil {
		return err
	}
	b.changes = append(b.changes, changes...)
	return b.undoLog().Commit()
}

// notice puts the reason on every console, short enough for a screen of 25 lines.
func (b *boot) notice(reason error) error {
	const most = 6
	text := fmt.Sprintf("This node is not provisioned: %v.\n", reason)
	errs := b.report.Errors()
	for _, p := range errs[:min(len(errs), most)] {
		text += fmt.Sprintf("  %.230s\n", p)
	}
	if len(errs) > most {
		text += fmt.Sprintf("  and %d more\n", len(errs)-most)
	}
	if len(b.admitted) > 0 {
		text += fmt.Sprintf("The config's SSH keys are installed for: %.200s.\n", strings.Join(b.admitted, ", "))
	}
	if b.holdState && !b.exists(live.Dir) {
		text += "Until it is, /var does not grow to the size of the disk.\n"
	}
	text += "Supply a config that passes 'nodectl config check', and reboot.\n\n"
	return b.writeFile(noticeFile, strings.ReplaceAll(text, `\`, `\\`))
}

// Complete ends a first boot that Boot has provisioned. Until then a power cut leads to
// another boot with ConditionFirstBoot=yes.
func (n *Node) Complete() error {
	if !n.exists(firstBootFlag) {
		return nil
	}
	if err := n.state().Complete(); err != nil {
		return err
	}
	if err := os.RemoveAll(n.path(keyNoteFile)); err != nil {
		return err
	}
	return os.RemoveAll(n.path(firstBootFlag))
}
