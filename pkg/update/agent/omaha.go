package agent

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/update/internal/omaha"
	"github.com/corebox-os/corebox/pkg/update/internal/plan"
)

// declinedChecks is for how many check intervals a node that has declined an offer only pings.
const declinedChecks = 8

// A decline is the circumstances in which the node gave the Omaha server's offer back.
type decline struct {
	acceptable []string // the versions that it would have taken
	at         time.Time
}

// stands says whether asking again would only bring the same offer. Nebraska counts each one
// against the group's limit of updates, which other nodes need.
func (d *decline) stands(acceptable []string, interval time.Duration) bool {
	if d == nil || !slices.Equal(d.acceptable, acceptable) {
		return false
	}
	return len(acceptable) == 0 || time.Since(d.at) < declinedChecks*interval
}

func (a *agent) omaha() omaha.Client {
	return omaha.Client{
		URL: a.config.OmahaURL, AppID: a.config.OmahaAppID, Track: cmp.Or(a.config.OmahaGroup, a.config.Channel),
		MachineID: a.Host.MachineID, BootID: a.Host.BootID, Alias: cmp.Or(a.config.OmahaAlias, a.Host.Name()),
		Version: a.slots.Running.Version, Platform: string(a.platform), HTTP: a.client(),
	}
}

// pingOmaha tells the server that the node is alive.
func (a *agent) pingOmaha(ctx context.Context) error {
	if a.config.OmahaURL == "" {
		return nil
	}
	client := a.omaha()
	if a.onTrial() {
		client.Version = a.slots.Other.Version // the new one would pass for a completed update
	}
	return client.Ping(ctx)
}

// askOmaha follows a successful check of the repository.
func (a *agent) askOmaha(ctx context.Context) error {
	if a.config.OmahaURL == "" {
		return nil
	}
	u := a.record.Update
	requested := u != nil && u.Requested
	if a.config.Pin != "" || requested {
		_ = a.pingOmaha(ctx) // the server has no say
		return nil
	}
	acceptable := plan.Acceptable(a.source.manifest, a.policy())
	stillDeclined := !a.holdsGrant() && a.source.declined.stands(acceptable, a.config.Interval)
	if a.onTrial() || stillDeclined {
		return a.pingOmaha(ctx)
	}
	rejected := a.rejectedRelease()
	if u == nil && len(acceptable) == 0 && rejected != "" {
		// Declining it would replace the node's error in Nebraska with a completed update.
		a.source.granted, a.source.held = rejected, ""
		return a.pingOmaha(ctx)
	}
	granted, err := a.omaha().Check(ctx)
	held, inProgress := errors.Is(err, omaha.ErrHeld), errors.Is(err, omaha.ErrInProgress)
	if err != nil && !held && !inProgress {
		return err
	}
	a.source.granted, a.source.held, a.source.declined = granted, "", nil
	if err != nil && u != nil {
		a.source.granted = u.Image.Version
	}
	forgotten := inProgress && u == nil // the end of an update never reached the server
	if held || forgotten {
		a.source.held = err.Error()
	}
	if forgotten && len(a.record.Outbox) == 0 {
		a.queue(omaha.Event{Kind: omaha.Cancelled, Previous: a.slots.Running.Version})
	}
	switch {
	case granted == "" || a.holdsGrant():
	case !a.takes(granted):
		a.stopAsking()
		a.queue(omaha.Declined())
	case u != nil && u.Reported: // the next failure has to end this grant too, before it times out
		u.Reported, a.steps.next = false, time.Time{}
	}
	return nil
}

// holdsGrant says whether the server's offers belong to the update in progress, whose end will
// end the grant. A rollback needs none, and reporting a failing download has ended it.
func (a *agent) holdsGrant() bool {
	u := a.record.Update
	if u == nil || u.Recall {
		return false
	}
	return u.Staged || !u.Reported
}

// stopAsking makes the next checks only ping, since each offer would open another grant.
func (a *agent) stopAsking() {
	a.source.declined = &decline{acceptable: plan.Acceptable(a.source.manifest, a.policy()), at: time.Now()}
}

// rejectedRelease returns the newest release that is still offered and has failed on this node.
// It is "" if there is none, or if the node has to ask whether it may roll back.
func (a *agent) rejectedRelease() string {
	m, rejected := a.source.manifest, a.rejected()
	if _, recalled := m.RollbackTarget(a.slots.Running.Version, a.config.Channel); recalled {
		return ""
	}
	for _, r := range slices.Backward(m.Releases) {
		_, inChannel := r.Channels[a.config.Channel]
		_, failed := rejected[r.Image.Version]
		if failed && inChannel && r.Withdrawn == "" {
			return r.Image.Version
		}
	}
	return ""
}

// takes says whether the node is about to start on the version that it was granted, or on a
// required one before it.
func (a *agent) takes(granted string) bool {
	offer := a.offer()
	goesBackInstead := offer.Recall && offer.Version() != granted
	return a.config.Automatic && offer.Hold == "" && !goesBackInstead
}

// tell queues an event of the current update for the Omaha server.
func (a *agent) tell(kind omaha.Kind, reason string) {
	u := a.record.Update
	a.queue(omaha.Event{Kind: kind, Version: u.Image.Version, Previous: u.From, Reason: reason})
}

func (a *agent) queue(e omaha.Event) {
	if a.config.OmahaURL == "" {
		return
	}
	outbox := a.record.Outbox
	a.record.Outbox = append(outbox[max(0, len(outbox)+1-maxOutbox):], e)
}

func (a *agent) report(ctx context.Context) error {
	if a.config.OmahaURL != "" {
		if err := a.omaha().Report(ctx, a.record.Outbox[0]); err != nil {
			return err
		}
	}
	a.record.Outbox = a.record.Outbox[1:]
	return a.save()
}
