package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/gate"
	"github.com/corebox-os/corebox/pkg/update/internal/plan"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload"
)

// obey records an operator's command; the steps that follow carry it out.
func (a *agent) obey(ctx context.Context, c control.Command) error {
	urgency := plan.Urgency(c.Reboot)
	if !slices.Contains([]plan.Urgency{plan.ByStrategy, plan.Never, plan.Now, plan.Force}, urgency) {
		return fmt.Errorf("cannot reboot %q: expected never, now or force", c.Reboot)
	}
	if a.rebooting {
		return errors.New("cannot accept commands: the node is rebooting")
	}
	a.countdown.Confirmed = false // the command may take long
	switch c.Verb {
	case "check":
		if err := a.usable(); err != nil {
			return err
		}
		a.steps, a.source.declined = attempt{}, nil
		a.resumes.next = time.Time{}
		return a.check(ctx)
	case "channel":
		return a.override(&a.record.Channel, c.Value, manifest.ValidChannel)
	case "pin":
		return a.pin(c.Value)
	case "rollback":
		return a.rollback(ctx, urgency)
	}
	if a.onTrial() {
		return fmt.Errorf("cannot %s: %s has not passed the health gate yet; wait, or run 'updatectl rollback'", c.Verb, a.slots.Running.Version)
	}
	u := a.record.Update
	switch {
	case c.Verb == "apply":
		return a.apply(ctx, c)
	case c.Verb != "reboot" && c.Verb != "cancel":
		return fmt.Errorf("cannot %q: unknown verb", c.Verb)
	case u == nil:
		return fmt.Errorf("cannot %s: no update is in progress", c.Verb)
	case c.Verb == "reboot":
		return a.hurry(urgency)
	case !u.Requested && a.config.Automatic:
		return errors.New("cannot cancel an automatic update, which would start again: use 'updatectl pin'")
	}
	return a.cancel("by an operator")
}

func (a *agent) usable() error {
	if a.configErr == nil && !a.config.Configured() {
		return errors.New(plan.Setup)
	}
	return a.configErr
}

func (a *agent) override(setting *string, value string, valid func(string) error) error {
	if err := valid(value); value != "" && err != nil {
		return err
	}
	old := *setting
	*setting = value
	err := a.save()
	if err != nil {
		*setting = old
	}
	return err
}

// pin takes effect at once, even while the repository cannot be reached.
func (a *agent) pin(version string) error {
	if err := a.override(&a.record.Pin, version, manifest.ValidVersion); err != nil {
		return err
	}
	if u := a.record.Update; u != nil && version != "" && version != u.Image.Version && a.phase() != plan.Tried {
		return a.cancel("pinned to " + version)
	}
	return nil
}

// hurry makes the update in progress the operator's own.
func (a *agent) hurry(urgency plan.Urgency) error {
	u := a.record.Update
	u.Requested, u.Urgency = true, urgency
	a.steps, a.countdown = attempt{}, plan.Countdown{}
	a.validated, a.checks.next, a.resumes.next = time.Time{}, time.Time{}, time.Time{}
	a.record.Postponed.Until = time.Time{}
	return a.save()
}

func (a *agent) apply(ctx context.Context, c control.Command) error {
	u := &update{Requested: true, Bundle: c.Bundle, Root: c.Root, IsRepair: c.IsRepair, Urgency: plan.Urgency(c.Reboot)}
	m, version, err := a.releases(ctx, u, c.Value)
	if err != nil {
		return err
	}
	offer, err := a.requestedOffer(m, version, c.AllowDowngrade)
	if err != nil {
		return err
	}
	switch {
	case offer.Hold == plan.UpToDate:
		return nil
	case offer.Hold != "":
		return errors.New("cannot update: " + offer.Hold)
	case version != "" && offer.Version() != version:
		return fmt.Errorf("cannot apply %s: %s has to be installed first", version, offer.Version())
	}
	planned := a.updateFor(offer)
	u.Image, u.Recall, u.Reused, u.Staged = planned.Image, planned.Recall, planned.Reused, planned.Staged
	if current := a.record.Update; current != nil {
		if current.Image == u.Image {
			current.Bundle, current.Root, current.IsRepair = u.Bundle, u.Root, u.IsRepair
			return a.hurry(u.Urgency)
		}
		if err := a.cancel("superseded by " + u.Image.Version); err != nil {
			return err
		}
	}
	a.checks.next, a.record.Postponed.Until = time.Time{}, time.Time{}
	return a.start(u)
}

// requestedOffer ignores the waves and the Omaha server. version is "" for the newest.
func (a *agent) requestedOffer(m manifest.Manifest, version string, allowDowngrade bool) (plan.Offer, error) {
	policy, pin := a.policy(), a.config.Pin
	policy.Position, policy.AllowDowngrade = nil, allowDowngrade
	switch {
	case version == "" && pin == policy.Running:
		return plan.Offer{Hold: plan.UpToDate}, nil
	case version == "":
		return plan.Decide(m, policy, plan.Orders{Pin: pin, Failed: a.record.Rejected}), nil
	case pin != "" && pin != version:
		return plan.Offer{}, fmt.Errorf("cannot apply %s: the node is pinned to %s; see 'updatectl pin'", version, pin)
	}
	return plan.Select(m, policy.Named(version, allowDowngrade)), nil
}

// start begins an operator's update, or nothing if it cannot be recorded.
func (a *agent) start(u *update) error {
	err := a.begin(u)
	if err != nil {
		err = errors.Join(err, a.load())
	}
	return err
}

// releases returns the manifest of the update's source, and the version that is asked for.
func (a *agent) releases(ctx context.Context, u *update, version string) (manifest.Manifest, string, error) {
	if u.Bundle == "" || a.configErr != nil {
		err := a.usable()
		if err == nil {
			err = a.fetchManifest(ctx)
		}
		return a.source.manifest, version, err
	}
	bundle, err := a.openBundle(u)
	if err != nil {
		return manifest.Manifest{}, "", err
	}
	defer func() { _ = bundle.Close() }() // it is only read
	whole, err := bundle.Manifest(ctx)
	if err != nil {
		return manifest.Manifest{}, "", err
	}
	for platform, r := range whole.All() {
		if len(r.Payloads) == 0 {
			continue
		}
		if own := a.choosePlatform(whole); platform != own {
			return manifest.Manifest{}, "", fmt.Errorf("cannot apply %s: it is for the platform %s, and this node is %s", u.Bundle, platform, own)
		}
		version = r.Image.Version
	}
	return a.ownView(whole), version, nil
}

func (a *agent) rollback(ctx context.Context, urgency plan.Urgency) error {
	other, u := a.slots.Other, a.record.Update
	withdrawn := a.withdrawals.known.Reason(other.RootHash)
	switch {
	case a.onTrial():
		if urgency == plan.Never {
			return errors.New("cannot roll back without a reboot while the health gate is running")
		}
		if urgency != plan.Force {
			if err := a.checkNoMigration(ctx); err != nil {
				return err
			}
		}
		if err := a.disk.Reject(); err != nil {
			return err
		}
		recordErr := gate.Condemn(a.Dir, a.slots.Running.Version, "an operator rolled it back") // the reboot matters more
		rebootErr := a.reboot(ctx)
		return errors.Join(recordErr, rebootErr)
	case u != nil && u.Rollback:
		return a.hurry(urgency)
	case other.Version == "":
		return fmt.Errorf("cannot roll back: slot %s holds no version; see 'updatectl apply --version V --allow-downgrade'", other.Name)
	case other.Status != bootdisk.Good:
		return fmt.Errorf("cannot roll back: slot %s holds %s (%s), not a version that worked; see 'updatectl apply --version V --allow-downgrade'", other.Name, other.Version, other.Status)
	case withdrawn != "" && urgency != plan.Force:
		return fmt.Errorf("cannot roll back: %s was withdrawn: %s; --force overrides that", other.Version, withdrawn)
	case u != nil:
		if err := a.cancel("superseded by a rollback"); err != nil {
			return err
		}
	}
	return a.start(&update{Image: payload.Image{Version: other.Version}, Requested: true, Rollback: true, Staged: true, Urgency: urgency})
}
