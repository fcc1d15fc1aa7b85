package gate

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"time"
)

const (
	// maxOutageWait is how much longer the gate waits for an outage to end.
	maxOutageWait = 10 * time.Minute
	// maxAllowance limits the time that a slow boot or a slow container adds to the deadline.
	maxAllowance = time.Hour
	// statelessTimeout is all that a boot without STATE gets. It cannot become healthy, but the
	// cluster may unlock STATE for the next one.
	statelessTimeout = 3 * time.Minute
)

// Pass waits until the node is healthy: on trial, as healthy as before the update. A timeout
// of zero is the configured one.
func Pass(ctx context.Context, timeout time.Duration) error { return At("/").Pass(ctx, timeout) }

// Pass is the function of that name for this Node.
func (n Node) Pass(ctx context.Context, timeout time.Duration) error {
	t, err := n.beginTrial(ctx)
	if err != nil {
		return err
	}
	if timeout == 0 {
		timeout = n.timeout(t.Baseline)
	}
	wait := newPatience(n.uptime(), timeout)
	if t.awaitsBoot() {
		n.reportProgress(t, verdict{Reason: "units are still starting, which 'systemctl list-jobs' shows"}, wait)
		n.joinBoot(ctx, timeout)
	}
	n.reportProgress(t, verdict{Reason: "the checks are running"}, wait)
	for pause := time.Second; ; pause = min(pause+time.Second, 10*time.Second) {
		now := n.uptime()
		v := n.compare(ctx, t, wait.overdue(now))
		n.reportProgress(t, v, wait)
		if v.passed() {
			return nil
		}
		wait = wait.after(v, now)
		if wait.exhausted(now) {
			v.Outage = wait.extended
			return n.giveUp(ctx, v)
		}
		if err := n.sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// An expectation is what one boot is measured against. An ordinary boot has an empty Baseline.
type expectation struct {
	Baseline
	newVersion bool
	afterGate  map[string]unit // units that cannot start until the gate has passed
}

func (n Node) beginTrial(ctx context.Context) (expectation, error) {
	// If systemd does not respond, the comparison reports it.
	afterGate, _ := n.unitsAfterGate(ctx)
	t := expectation{afterGate: afterGate}
	version, err := os.ReadFile(n.path(trialFile))
	if err != nil {
		return t, nil
	}
	t.newVersion = true
	t.Baseline, err = Load(n.path(Dir), string(version))
	if err != nil {
		return t, err
	}
	t.dropStale()
	t.revealScripts()
	return t, nil
}

// awaitsBoot says whether multi-user.target can be expected before the gate passes.
func (t expectation) awaitsBoot() bool {
	return t.requires(unitPrefix+multiUser) && t.afterGate[multiUser] == nil
}

// joinBoot waits for the boot's own job, which costs less than polling. The comparison judges
// the outcome.
func (n Node) joinBoot(ctx context.Context, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, _ = n.systemctl(ctx, "start", "--job-mode=ignore-requirements", multiUser)
}

// timeout grows with the time that this boot has taken so far and the last one took in all,
// so that a slow host gets as much of a chance as a fast one.
func (n Node) timeout(b Baseline) time.Duration {
	if n.exists(stateLostFile) {
		return statelessTimeout
	}
	timeout := n.settings().HealthTimeout
	if timeout == 0 {
		timeout = max(5*time.Minute, 20*n.uptime(), min(2*b.BootTime, maxAllowance))
	}
	return timeout + min(b.StartPeriod, maxAllowance)
}

// giveUp leaves the verdict for Fail, and returns it as an error for the journal.
func (n Node) giveUp(ctx context.Context, v verdict) error {
	v.Reason += n.stuck(ctx)
	text, err := json.Marshal(v)
	if err == nil {
		err = os.WriteFile(n.path(verdictFile), text, 0o644)
	}
	return errors.Join(errors.New(v.Reason+v.output), err)
}
