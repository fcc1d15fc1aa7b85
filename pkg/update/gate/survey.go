package gate

import (
	"context"
	"errors"
	"fmt"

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
	origins := n.unitOrigins(units)
	for id, u := range units {
		for name, r := range u.before(now) {
			if o, isOwn := origins[id]; isOwn {
				r.origin = &o
			}
			s[name] = r
		}
	}
	ofNetwork := &origin{Files: map[string]string{networkDir: n.digest(networkDir)}}
	for name, r := range n.network() {
		r.origin = ofNetwork
		s[name] = r
	}
	n.surveyChecks(ctx, s, Baseline{})
	n.surveyExtensions(s)
	if s.active("kvd.service") {
		n.surveyStore(ctx, s)
	}
	if s.active("boxd.service") { // a request would start it
		b.StartPeriod = n.captureContainers(ctx, s, units)
	}
	n.captureServices(ctx, s, units)
	b.Works, b.Origins = s.works(), s.origins()
	return b, ctx.Err()
}

// compare surveys the node and judges it. The costly probes wait until systemd has started
// what they call; but once the gate is overdue, it has to know of all units, and whether there
// is a quorum.
func (n Node) compare(ctx context.Context, t expectation, overdue bool) verdict {
	s, since := survey{}, n.editsSince(t.Baseline)
	judge := func() verdict {
		since.exempt(s, t.Origins, overdue)
		v := t.judge(s)
		// A config on trial can explain any failure until it is confirmed or reverted.
		v.Outage = v.Outage || !v.passed() && len(since.onTrial) > 0
		return v
	}
	if err := n.surveyUnits(ctx, s, t, unitPrefix, multiUser, "updated.service"); err != nil {
		return verdict{Reason: err.Error()}
	}
	for _, prefix := range []string{bootPrefix, systemPrefix} {
		if !overdue && !judge().passed() {
			break
		}
		if err := n.surveyUnits(ctx, s, t, prefix); err != nil {
			return verdict{Reason: err.Error()}
		}
	}
	expected := func(name, unit string) bool { return t.Works[name] && !s[unitPrefix+unit].exempt }
	unitsPassed := judge().passed()
	worthProbing := unitsPassed || overdue
	if expected(storeName, "kvd.service") && worthProbing {
		n.surveyStore(ctx, s)
	}
	n.surveyNetwork(s)
	if !unitsPassed {
		return judge()
	}
	n.surveyChecks(ctx, s, t.Baseline)
	n.surveyExtensions(s)
	if expected(engineName, "boxd.service") {
		n.surveyContainers(ctx, s, t.Baseline)
	}
	n.surveyServices(ctx, s, t.Baseline)
	needsUpdater := t.newVersion && !s[unitPrefix+"updated.service"].exempt
	if needsUpdater && judge().passed() {
		n.surveyUpdater(ctx, s, t.Baseline)
	}
	return judge()
}

// surveyChecks runs the health.d files, except those that failed before.
func (n Node) surveyChecks(ctx context.Context, s survey, b Baseline) {
	checks, err := health.Installed(n.root)
	s["health checks"] = result{problem: problem(err), required: true}
	for _, check := range health.Binding(checks) {
		name := checkPrefix + check.Name
		if b.requires(name) {
			s[name] = resultOf(run(ctx, check))
		}
	}
}

func resultOf(f *health.Failure) result {
	if f == nil {
		return result{required: true}
	}
	return result{problem: f.Public(), output: f.Output, required: true}
}

// run returns the first failure of a check, or nil.
func run(ctx context.Context, check health.Check) *health.Failure {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	failures := health.Run(ctx, []health.Check{check})
	if len(failures) == 0 {
		return nil
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return &health.Failure{Output: failures[0].Output, Err: fmt.Errorf("it has not finished in time: %w", ctx.Err())}
	}
	return &failures[0]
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
