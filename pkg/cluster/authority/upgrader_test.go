package authority

import (
	"testing"
	"time"
)

func TestATimerWithoutSSHKeepsThePortsOpen(t *testing.T) {
	needsPorts := func(route Route, want bool) func(*fixture) {
		return func(f *fixture) {
			get(f.IssueUpgrader(f.ctx, "upgrade-timer", "laptop", route, time.Hour))
			f.check(get(f.Demand(f.ctx, f.first.request.Name)).Exists() == want, "the ports are needed: %t", !want)
		}
	}
	each(t, 1, map[string]func(*fixture){"direct": needsPorts(Direct, true), "over SSH": needsPorts(OverSSH, false)})
}
