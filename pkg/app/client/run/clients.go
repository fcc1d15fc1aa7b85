package run

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/httpprobe"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// reconnectPatience is how long another application may fail after its server works again.
const reconnectPatience = time.Minute

// A clientJudge returns what has worked in a client before a change, and fails now.
type clientJudge func(context.Context, plan.Client) ([]finding.Finding, error)

func (r Runner) failuresOf(ctx context.Context, client plan.Client) ([]finding.Finding, error) {
	all, err := r.Status.At(appstatus.Brief).Visiting(cmp.Or(r.SitePatience, httpprobe.Patient+time.Second)).Read(ctx, client.Application)
	if len(all) == 0 { // it may have been removed since
		return nil, err
	}
	failures, _, _ := all[0].Verdict(client.Health, 0)
	return failures, err
}

// judgeClients fails if the change has broken another application, unless the plan has excused that.
func (r Runner) judgeClients(ctx context.Context, c *facts.Change, p plan.Plan, failuresOf clientJudge) error {
	deadline := time.Now().Add(cmp.Or(r.Patience, c.Intent.Timeout, reconnectPatience))
	var broken []string
	for _, client := range p.Clients {
		failures, err := failuresOf(ctx, client)
		mustWait := func() bool { return len(failures) > 0 && !client.IsExcused && time.Now().Before(deadline) }
		if mustWait() {
			r.sayf("%s: waiting until %s works again", p.Application, client.Application)
		}
		for mustWait() {
			if !clock.Sleep(ctx, time.Second) {
				return ctx.Err()
			}
			failures, err = failuresOf(ctx, client)
		}
		if err != nil {
			r.warnf("cannot tell whether %s still works: %v", client.Application, err)
		}
		for _, f := range failures {
			text := fmt.Sprintf("%s worked before the change: %s", client.Application, f.Text(c.Intent.Words))
			if client.IsExcused {
				r.Warn(text)
				continue
			}
			broken = append(broken, text)
		}
	}
	if len(broken) == 0 {
		return nil
	}
	v := verdict{failures: []finding.Finding{{Kind: finding.Site}}}
	return plan.Listing("all steps are done, but an application that uses "+p.Application+" no longer works"+wayBack(c, p, v), broken)
}
