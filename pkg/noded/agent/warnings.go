package agent

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/base/redact"
	"github.com/corebox-os/corebox/pkg/base/systemd"
	"github.com/corebox-os/corebox/pkg/cluster/aging"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/noded/notify"
)

const agingInterval = 30 * time.Second

// shorten does not cut within a URL, whose credentials would then pass for its host.
func shorten(problem string) string {
	if len(problem) > maxProblem {
		problem = redact.URLs(problem)
	}
	return strings.ToValidUTF8(problem[:min(len(problem), maxProblem)], "")
}

// runAging warns of the node's disks and its certificate, and publishes how full its disk and its memory are.
func runAging(ctx context.Context, env *Env) error {
	report := env.reporter()
	var usage registry.Usage
	for {
		usage = aging.Usage(env.Root, usage)
		env.observe(func(o *registry.Observations) { o.Usage = usage })
		report(aging.Warnings(env.Root, time.Now())...)
		if !cadence.Wait(ctx, agingInterval) {
			return nil
		}
	}
}

// unitsShow reports whether systemd shows a line that matches a pattern. It is false without systemd.
func (e *Env) unitsShow(ctx context.Context, q systemd.Query, pattern string) bool {
	if _, err := os.Stat(e.Root.Path(systemd.Socket)); err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	text, _ := systemd.Show(ctx, string(e.Root), q) // the health checks report a silent systemd
	return regexp.MustCompile(pattern).MatchString(text)
}

// absentUpdater returns the warnings while updated does not respond. The operator may have turned it off,
// but that resolves none of its last findings.
func (e *Env) absentUpdater(ctx context.Context, last []finding.Finding) []finding.Finding {
	if !e.unitsShow(ctx, systemd.Query{Properties: "SubState", Units: []string{"updated.service"}}, "=(failed|auto-restart)") {
		return last
	}
	remedy := finding.See(finding.OnNode("journalctl", "-u", "updated"))
	return append(slices.Clone(last), finding.Finding{Kind: "updater", Severity: finding.Warning, Cause: "it does not start", Remedy: remedy})
}

// announceReboot keeps a planned reboot from raising an alarm, for a while. A power-off has no such excuse.
func (e *Env) announceReboot(ctx context.Context, bootID string) {
	ctx = context.WithoutCancel(ctx)
	if !e.unitsShow(ctx, systemd.Query{Properties: "Job", Units: []string{"reboot.target"}}, `Job=\d`) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	lease, err := e.Store.Grant(ctx, int64(notify.Excuse.Seconds()))
	if err == nil {
		err = keyspace.Commit(ctx, e.Store, nil, registry.Reboots.At(e.Name).PutUnder(lease.ID, bootID))
	}
	if err != nil {
		e.Log.WithError(err).Info("cannot announce the reboot")
	}
}
