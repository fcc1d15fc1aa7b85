package agent

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/health"
)

// osVersion returns the version of the image, which may differ from the binary's.
func osVersion(root local.Root) string {
	text, _ := os.ReadFile(root.Path("/usr/lib/os-release")) // there is a fallback
	for line := range strings.Lines(string(text)) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), "VERSION_ID="); ok {
			return strings.Trim(value, `"'`)
		}
	}
	return version.Version
}

// The health checks start processes, so they run seldom while they pass.
const healthyInterval, unhealthyInterval = time.Minute, 10 * time.Second

// No signal ends a check that waits for a dead disk, so a round that takes too long is a problem itself.
const (
	maxHealthRound = 5 * time.Minute
	stuckTopic     = "health checks"
)

// runHealth reports the checks of `nodectl health` that fail.
func runHealth(ctx context.Context, env *Env) error {
	const firstRound = "first health checks"
	env.Report(firstRound, notYetSeen(firstRound, finding.HealthCheck))
	if _, err := env.Session(ctx); err != nil { // until then nobody sees the result, and kvd may be starting
		return err
	}
	ends := soakEnds{env: env, mayBeOfUpgrade: true}
	defer ends.report(nil)
	for {
		checks, err := health.Installed(string(env.Root))
		if err != nil {
			return err
		}
		hang := finding.Finding{Cause: "they hang", Remedy: finding.See(finding.OnNode("nodectl", "health"))}
		stuck := time.AfterFunc(maxHealthRound, func() { env.Report(stuckTopic, hang) })
		names := failedChecks(ctx, env.Root, checks)
		stuck.Stop()
		env.Report(stuckTopic, nil)
		interval := healthyInterval
		if len(names) > 0 {
			err, interval = finding.Finding{Cause: strings.Join(names, ", "), Checks: names}, unhealthyInterval
		}
		env.Report(overview.HealthTopic, err)
		env.Report(firstRound, nil)
		ends.confirm()
		if !ends.awaitRound(ctx, interval) {
			return nil
		}
	}
}

// failedChecks has one program run all checks. Within noded, their code would stay locked in memory.
// If that program does not work, a shell runs each line.
func failedChecks(ctx context.Context, root local.Root, checks []health.Check) (names []string) {
	cmd := exec.CommandContext(ctx, root.Path("/usr/bin/nodectl"), "probe", "all")
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // it ends its shells
	cmd.WaitDelay = callTimeout
	output, err := cmd.Output()
	if err == nil && json.Unmarshal(output, &names) == nil {
		return names
	}
	return health.Builtins{}.Failing(ctx, checks)
}

// runUpdates follows updated's state.
func runUpdates(ctx context.Context, env *Env) error {
	warn := env.reporter()
	var last []finding.Finding
	wasOnTrial := false
	for attempt := 1; ; attempt++ {
		_ = control.Client{Socket: env.Root.Path(control.Socket)}.Follow(ctx, func(s control.Status) {
			if wasOnTrial && s.State != control.Trial {
				env.announceSoak()
			}
			last, wasOnTrial = s.Findings, s.State == control.Trial
			warn(last...)
			env.outbox.NoteUpdate(s.Running.Version, comingVersion(s))
			env.update.update(func(u updaterState) updaterState { return u.after(s) })
		}) // updated may be off
		env.update.set(updaterState{})
		if attempt%6 == 0 { // it may only be starting
			warn(env.absentUpdater(ctx, last)...)
		}
		if !clock.Sleep(ctx, 5*time.Second) {
			return nil
		}
	}
}
