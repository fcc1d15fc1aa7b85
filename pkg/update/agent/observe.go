package agent

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"time"

	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/config"
	"github.com/corebox-os/corebox/pkg/update/internal/lock"
	"github.com/corebox-os/corebox/pkg/update/internal/plan"
)

// observe reads what others may have changed.
func (a *agent) observe(ctx context.Context) (err error) {
	a.slots, err = a.disk.State()
	if err != nil {
		return err
	}
	a.zone.follow(a.hostPath("etc/localtime"))
	if a.booting() && !a.onTrial() {
		a.booted = !a.Host.Booting(ctx)
	}
	c, err := config.Load(a.Root)
	c.Channel = cmp.Or(a.record.Channel, c.Channel)
	c.Pin = cmp.Or(a.record.Pin, c.Pin)
	if (Extensions{Root: a.Root}).exists(updateFirstMark) {
		c.Windows = nil
	}
	if a.Manual {
		c.Automatic, c.MetricsListen = false, ""
	}
	if err != nil && a.configErr == nil {
		a.Log.WithError(err).Error("invalid configuration")
	}
	a.configErr = err
	if !reflect.DeepEqual(c, a.config) {
		a.reconfigure(c)
	}
	if err == nil {
		a.record.Postponed.limit(c.Interval)
	}
	a.followExtensions()
	a.exporter.listen(c.MetricsListen, a.board.metrics)
	return nil
}

// reconfigure forgets all that came from the previous settings.
func (a *agent) reconfigure(c config.Config) {
	a.config, a.source, a.validated = c, source{}, time.Time{}
	a.checks, a.steps = attempt{}, attempt{}
	if a.rebooting || a.phase() == plan.Tried {
		return
	}
	if err := a.abort("the configuration changed"); err != nil {
		a.steps.done(err, c.Interval)
	}
}

// booting is false while nothing depends on it, which spares an idle node the question.
func (a *agent) booting() bool {
	hasBusiness := a.record.Update != nil || len(a.record.Owed) > 0 || a.record.Resume != nil
	return !a.booted && hasBusiness
}

// onTrial includes the moment between a rejection and its reboot.
func (a *agent) onTrial() bool { return a.slots.Running.Status != bootdisk.Good }

// textOf returns the text of the error of one type in err, or "".
func textOf[T error](err error) string {
	if found, ok := errors.AsType[T](err); ok {
		return found.Error()
	}
	return ""
}

func (a *agent) facts() plan.Facts {
	f := plan.Facts{
		Now: a.now(), Config: a.config, Invalid: a.configErr != nil,
		Trial: a.onTrial(), Booting: a.booting(), Rebooting: a.rebooting,
		Offer: a.offer(), Checked: a.checked(),
		Phase: a.phase(), Validated: !a.validated.IsZero(), Countdown: a.countdown,
		Claimed: a.record.Claim != nil, Owed: len(a.record.Owed) > 0, Unsent: len(a.record.Outbox) > 0,
		Drained: a.record.Drained, Resuming: a.record.Resume != nil,
		CheckAt: a.checks.next, RetryAt: a.steps.next, ResumeAt: a.resumes.next, UnlockAt: a.unlocks.next, ReportAt: a.reports.next,
	}
	f.Refused = cmp.Or(textOf[unansweredError](a.steps.err), textOf[lock.Refusal](a.steps.err))
	f.Denied = textOf[permitRefusal](a.steps.err)
	f.Deferred = textOf[deferral](a.steps.err)
	if u := a.record.Update; u != nil {
		f.Version, f.Requested, f.Offline, f.Urgency = u.Image.Version, u.Requested, u.offline(), u.Urgency
		f.Task = a.runningTask()
		f.PostponedUntil = a.record.postponement(f.Version).Until
	}
	f.BusySince = a.noteBusy(f)
	if a.Manual && f.Urgency == plan.ByStrategy {
		f.Urgency = plan.Never
	}
	return f
}
