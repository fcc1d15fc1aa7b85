package agent

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/permit"
	"github.com/corebox-os/corebox/pkg/update/config"
	"github.com/corebox-os/corebox/pkg/update/internal/plan"
)

const (
	// permitPatience is how long noded or the coordinator may be silent before the node goes on. The update may be their repair.
	permitPatience = 2 * time.Minute
	// A node asks every eagerPoll for the first eagerTime, because the node before it is often about to give its permit back.
	eagerPoll, eagerTime = 2 * time.Second, 30 * time.Second
)

// A permitRefusal is why the node may not reboot now. It follows "waits", and is no fault.
type permitRefusal string

func (r permitRefusal) Error() string { return "the reboot waits " + string(r) }

// permitAsks is what has come of the requests for the permit.
type permitAsks struct {
	isHeld                          bool
	last, refusedSince, silentSince time.Time
}

// judge returns why the node has to wait after a request, or "". silence is the error of a request without a response.
func (p *permitAsks) judge(now time.Time, refusal *drainer.Refusal, silence error) permitRefusal {
	if !p.isHeld && now.Sub(p.last) > 2*hookRetry { // the node has waited for something else meanwhile
		*p = permitAsks{}
	}
	p.last = now
	if silence == nil {
		p.silentSince = time.Time{}
	} else {
		p.silentSince = cmp.Or(p.silentSince, now)
	}
	switch {
	case refusal != nil:
		return permitRefusal(refusal.Reason)
	case silence != nil && now.Sub(p.silentSince) < permitPatience:
		return permitRefusal(fmt.Sprintf("for its permit, for up to two minutes: %v", silence))
	}
	return ""
}

// pause returns the time until the next request after a refusal.
func (p *permitAsks) pause(strategy config.Strategy) time.Duration {
	switch {
	case strategy == config.FleetLock: // its server drains the node for each attempt
		return hookRetry
	case p.last.Sub(p.refusedSince) < eagerTime:
		return eagerPoll
	}
	return lockPoll
}

func (a *agent) permit() drainer.Permit {
	return drainer.Permit{Noded: a.noded(), Purpose: string(permit.Update)}
}

// askPermit ends the countdown if it is refused, so that the node holds up no other and is left with nothing to boot into.
func (a *agent) askPermit(ctx context.Context) error {
	u, p := a.record.Update, &a.asks
	refusal, silence := a.permit().Ask(ctx, u.Rollback || u.Recall || u.IsRepair)
	if ctx.Err() != nil {
		p.isHeld = true // noded may have granted it
		return ctx.Err()
	}
	why := p.judge(time.Now(), refusal, silence)
	p.isHeld = why == ""
	if migration := entrance.UnderWay(a.hostPath("/")); why == "" && migration != "" { // noded may not have looked
		why = permitRefusal("for " + migration)
	}
	if why == "" {
		p.refusedSince = time.Time{}
		a.countdown.Confirmed = a.countdown.Permitted
		a.countdown.Permitted = true
		return nil
	}
	p.refusedSince = cmp.Or(p.refusedSince, p.last)
	if err := a.abort(why.Error()); err != nil {
		return err
	}
	return cmp.Or(a.deactivate(), error(why))
}

// keepPermit gives the permit back once the countdown has ended, for whatever reason. It renews it while users have time.
func (a *agent) keepPermit(ctx context.Context, next plan.Step) {
	switch {
	case !a.asks.isHeld, a.rebooting:
	case !a.countdown.Permitted:
		a.asks.isHeld = false
		a.permit().Return(ctx)
	case next.Action == plan.Wait:
		a.permit().Renew(ctx)
	}
}

// checkNoMigration is for the rollback of a version on trial, which waits for nothing else.
func (a *agent) checkNoMigration(ctx context.Context) error {
	migration, _ := a.noded().Migration(ctx) // noded may be what is broken
	migration = cmp.Or(migration, entrance.UnderWay(a.hostPath("/")))
	if migration == "" {
		return nil
	}
	return errcode.Busy.Mark(fmt.Errorf("cannot roll back during %s; wait until it has ended, or use --force", migration))
}
