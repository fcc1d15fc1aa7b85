//go:build !client

package provision

import (
	"context"
	"errors"
	"fmt"

	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/internal/bootmirror"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
)

// A mirrorPlan is bootmirror.Plan.
type mirrorPlan interface {
	Request() error
	Complete(ctx context.Context, say func(string)) error
}

func surveyMirror(wanted config.Mirror) (mirrorPlan, error) { return bootmirror.Survey(wanted) }

// prepareState does what a valid config asks of STATE, BEFORE any of it is written. Mirroring and
// encrypting take one reboot, after which init makes a new STATE and the config is read again.
func (b *boot) prepareState(ctx context.Context, c *config.Config, encrypt func() error) error {
	plan, err := b.planMirror(ctx, c)
	if err == nil {
		err = encrypt()
	}
	if err == nil && plan != nil {
		err = b.applyMirror(ctx, c, plan)
	}
	if !b.rebooting {
		return err
	}
	// STATE is given up, so nobody may log in to it any more.
	if b.shutDown("reboot.target") == nil {
		return nil
	}
	return b.Run("systemctl", "--force", "reboot")
}

// planMirror returns nil if there is nothing to do.
func (b *boot) planMirror(ctx context.Context, c *config.Config) (plan mirrorPlan, err error) {
	status := mirror.Node(b.Root).Status()
	if c.Mirror == nil || status.Count(mirror.InSync)+status.Count(mirror.Rebuilding) >= 2 {
		return nil, nil
	}
	switch {
	case b.surveyMirror == nil || !b.exists(stateDevice):
		err = errors.New("this host has no STATE partition")
	case b.used && !b.exists(mirror.Dir):
		err = errors.New("that erases STATE, and an earlier boot has let somebody log in to it; copy what you need, and run 'sudo nodectl reset'")
	default:
		b.settle()
		poll(ctx, diskWait, func() bool {
			plan, err = b.surveyMirror(*c.Mirror)
			return err == nil
		})
	}
	if err != nil && b.exists(mirror.Dir) { // as after a reset with a dead disk; the node's health reports it
		b.logf("warning: the mirror of the boot disk stays degraded: %v", err)
		return nil, nil
	}
	return plan, b.refuseMirror(c, err)
}

func (b *boot) applyMirror(ctx context.Context, c *config.Config, plan mirrorPlan) error {
	switch {
	case !b.exists(mirror.Dir):
		if err := plan.Request(); err != nil {
			return b.refuseMirror(c, err)
		}
		b.rebooting = true
		b.logf("rebooting to mirror the boot disk")
	case !b.rebooting:
		return b.refuseMirror(c, plan.Complete(context.WithoutCancel(ctx), func(text string) { b.logf("%s", text) }))
	}
	return nil
}

func (b *boot) refuseMirror(c *config.Config, reason error) error {
	if reason == nil {
		return nil
	}
	b.report.Errorf(c.Mirror.At, "cannot mirror the boot disk: %v", reason)
	return ErrRefused
}

// checkMirror refuses to apply a config that would take a single disk for a mirror.
func (n *Node) checkMirror(c *config.Config, report *document.Report) {
	if c.Mirror != nil && !n.exists(mirror.Dir) {
		report.Errorf(c.Mirror.At, "the boot disk is not mirrored, and only a first boot mirrors it; give this config to the node's config source, and run 'sudo nodectl reset'")
	}
}

// MirrorPartner refuses an installation on a disk if its first boot would refuse the config's mirror.
// It returns the mirror's other disk if that is to be erased, or else "".
func MirrorPartner(text []byte, bootDisk string) (string, error) {
	if len(text) == 0 {
		return "", nil
	}
	c := config.Load("config", text, config.Options{}, new(document.Report)) // the caller has checked it
	if c.Mirror == nil {
		return "", nil
	}
	partner, err := bootmirror.Partner(bootDisk, *c.Mirror)
	if err != nil {
		return "", fmt.Errorf("cannot mirror the boot disk: %w", err)
	}
	return partner, nil
}

// AddMirrorDisk makes a disk the second one of a mirrored boot disk. The kernel goes on copying
// STATE afterwards. With erase, the disk may hold data.
func (n *Node) AddMirrorDisk(ctx context.Context, device string, erase bool) error {
	if err := bootmirror.Add(ctx, device, erase, func(text string) { n.logf("%s", text) }); err != nil {
		return fmt.Errorf("cannot add %s to the mirror: %w", device, err)
	}
	return nil
}

// StartMirror is for init, which has mounted the verified root at root. It starts the array. If
// catchUp is set, it then gives the boot disk the updates that it has missed, and returns
// mirror.Reboot if the node does not run them. Without wait it may return mirror.Late.
func StartMirror(ctx context.Context, root, bootDisk string, wait, catchUp bool) (outcome string, err error) {
	err = bootmirror.Start(ctx, root, bootDisk, wait)
	if errors.Is(err, bootmirror.ErrLate) {
		return mirror.Late, nil
	}
	if err != nil || !catchUp {
		return "", err
	}
	var reboot bool
	d, err := bootdisk.Open()
	if err == nil {
		defer func() { _ = d.Close() }() // every write is synced
		reboot, err = d.CatchUp()
	}
	if err != nil { // the node still has its data
		return "", mirror.Local.Note(bootDisk, fmt.Errorf("may have missed an update: %w", err))
	}
	if reboot {
		return mirror.Reboot, nil
	}
	return "", nil
}

// WarnOfDetachedDisk is for a command that destroys data or keys, which it does only on the attached disks.
func (n *Node) WarnOfDetachedDisk() {
	if mirror.Node(n.Root).LacksHalf() {
		n.logf("warning: a disk of the mirror is detached, and keeps its data and its old keys; erase or destroy it")
	}
}
