package gate

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/corebox-os/corebox/pkg/update/health"
	"github.com/corebox-os/corebox/pkg/update/internal/lock"
)

// Capture records what works on this node now, of all that a boot starts by itself.
func Capture(ctx context.Context) (Baseline, error) { return At("/").Capture(ctx) }

// Capture is the function of that name for this Node.
func (n Node) Capture(ctx context.Context) (Baseline, error) {
	units, err := n.bootUnits(ctx)
	if err != nil {
		return Baseline{}, err
	}
	b := Baseline{BootTime: units[multiUser].time("ActiveEnter")}
	s := survey{}
	now := n.uptime()
	for _, u := range units {
		maps.Copy(s, u.before(now))
	}
	maps.Copy(s, n.network())
	n.surveyChecks(ctx, s, Baseline{})
	n.surveyExtensions(s)
	if s.active("kvd.service") {
		n.surveyStore(ctx, s)
	}
	if s.active("boxd.service") { // a request would start it
		b.StartPeriod = n.captureContainers(ctx, s, units)
	}
	n.captureServices(ctx, s, units)
	b.Works = s.works()
	return b, ctx.Err()
}

// compare surveys the node and judges it. The costly probes wait until systemd has started
// what they call; but once the gate is overdue, it has to know of all units, and whether there
// is a quorum.
func (n Node) compare(ctx context.Context, t expectation, overdue bool) verdict {
	s := survey{}
	if err := n.surveyUnits(ctx, s, t, unitPrefix, multiUser, "updated.service"); err != nil {
		return verdict{Reason: err.Error()}
	}
	for _, prefix := range []string{bootPrefix, systemPrefix} {
		if !overdue && !t.judge(s).passed() {
			break
		}
		if err := n.surveyUnits(ctx, s, t, prefix); err != nil {
			return verdict{Reason: err.Error()}
		}
	}
	expected := func(name, unit string) bool { return t.Works[name] && !s[unitPrefix+unit].exempt }
	unitsPassed := t.judge(s).passed()
	worthProbing := unitsPassed || overdue
	if expected(storeName, "kvd.service") && worthProbing {
		n.surveyStore(ctx, s)
	}
	maps.Copy(s, n.network())
	if !unitsPassed {
		return t.judge(s)
	}
	n.surveyChecks(ctx, s, t.Baseline)
	n.surveyExtensions(s)
	if expected(engineName, "boxd.service") {
		n.surveyContainers(ctx, s, t.Baseline)
	}
	n.surveyServices(ctx, s, t.Baseline)
	needsUpdater := t.newVersion && !s[unitPrefix+"updated.service"].exempt
	if needsUpdater && t.judge(s).passed() {
		n.surveyUpdater(ctx, s, t.Baseline)
	}
	return t.judge(s)
}

// surveyChecks runs the health.d files, except those that failed before.
func (n Node) surveyChecks(ctx context.Context, s survey, b Baseline) {
	checks, err := health.Installed(n.root)
	s["health checks"] = result{problem: problem(err), required: true}
	for _, check := range health.Binding(checks) {
		name := checkPrefix + check.Name
		worked, known := b.Works[name]
		brokenBefore := known && !worked
		if brokenBefore {
			continue
		}
		s[name] = result{problem: problem(run(ctx, check)), required: true}
	}
}

// run returns the first failure of a check.
func run(ctx context.Context, check health.Check) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	failures := health.Run(ctx, []health.Check{check})
	if len(failures) == 0 {
		return nil
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("it has not finished in time: %w", ctx.Err())
	}
	text := failures[0].Output
	if text == "" {
		text = failures[0].Err.Error()
	}
	if check.Reason != "" {
		text += " (" + check.Reason + ")"
	}
	return errors.New(text)
}

// surveyStore needs a linearizable read, which proves that this member has rejoined its cluster.
func (n Node) surveyStore(ctx context.Context, s survey) {
	err := n.store(ctx, n.settings().KV)
	s[storeName] = result{problem: problem(err), outage: errors.Is(err, lock.ErrOutage)}
}

// surveyUpdater makes sure that this version could be replaced in turn.
func (n Node) surveyUpdater(ctx context.Context, s survey, b Baseline) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	status, err := n.updaterStatus(ctx)
	s["updater"] = result{problem: problem(err), required: true}
	reachedAlready := !status.LastCheck.IsZero()
	if err != nil || reachedAlready || !b.Works[Repository] {
		return
	}
	if !n.settings().Configured() {
		s[Repository] = result{problem: "this version has no REPOSITORY or no trusted root"}
		return
	}
	err = n.updaterCheck(ctx)
	s[Repository] = result{problem: problem(err), outage: err != nil}
}
