//go:build full

package agent

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/update/health"
)

func TestACanaryChecksItselfAtTheEndOfItsSoak(t *testing.T) {
	f, _, _ := watcher(t)
	t.Setenv("PATH", "/usr/bin:/bin") // for the shell
	const key = layout.UpgradeCourses + upgrades.Release
	course := upgrades.Course{Course: rollout.Course{Batch: rollout.Batch{Nodes: []string{f.Name}, IsCanary: true, Soaks: true}}}
	get(f.Store.Put(t.Context(), key, string(upgrades.Courses.At("").Put(course).ValueBytes())))
	f.write(health.Dirs[0]+"/shop", "test ! -e "+f.Root.Path("/bad"))
	f.session.set(&Session{})
	f.Report("first health checks", notYetSeen("first health checks", finding.HealthCheck))
	f.start(func(ctx context.Context) { _ = runHealth(ctx, f.Env) }) // a failure leaves the test waiting
	await(f.findings, func(all map[string]finding.Finding) bool { return len(all) == 0 })

	f.write("/bad", "")
	course.Batch.Closes = true
	get(f.Store.Put(t.Context(), key, string(upgrades.Courses.At("").Put(course).ValueBytes())))
	await(f.observations, func(o registry.Observations) bool { return o.SoakChecks[key] })
	require.Contains(t, status(f.Env, ""), `"failed health checks: shop"`)
}

func TestARepairedCheckIsNoProblemOnceATrialHasPassed(t *testing.T) {
	f, _, _ := watcher(t)
	t.Setenv("PATH", "/usr/bin:/bin") // for the shell
	f.soakStarts = make(chan struct{}, 1)
	f.write(health.Dirs[0]+"/shop", "test -e "+f.Root.Path("/good"))
	f.session.set(&Session{})
	f.start(func(ctx context.Context) { _ = runHealth(ctx, f.Env) }) // a failure leaves the test waiting
	await(f.findings, func(all map[string]finding.Finding) bool { return len(all[string(finding.Health)].Checks) > 0 })

	repaired := time.Now()
	f.write("/good", "")
	f.announceSoak()
	await(f.findings, func(all map[string]finding.Finding) bool { return len(all) == 0 })
	require.Less(t, time.Since(repaired), unhealthyInterval/2)
}
