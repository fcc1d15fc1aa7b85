package agent

import (
	"context"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
	"github.com/corebox-os/corebox/pkg/model/permit"
)

// A refusal is what a step waits for instead of its permit, and when it asks again.
type refusal struct {
	waitsFor string
	retry    time.Time
}

// withPermit calls run, unless the step needs the node's permit and does not get it.
func (r *round) withPermit(ctx context.Context, step plan.Step, run func(context.Context, plan.Step) error) error {
	if !step.Disrupts() {
		return run(ctx, step)
	}
	p := drainer.Permit{Noded: drainer.Client{Root: string(local.FindRoot())}, Purpose: string(permit.Kubernetes)}
	refused, err := p.Ask(ctx, step == plan.UpgradeKubelet && r.self.Upgrading)
	r.refusal = refusal{retry: time.Now().Add(idleInterval)}
	switch {
	case err != nil:
		r.refusal.waitsFor = "its permit: " + err.Error()
		return nil
	case refused != nil:
		r.refusal.waitsFor = strings.TrimPrefix(refused.Reason, "for ")
		return nil
	}
	defer p.Return(ctx)
	return p.During(ctx, func() error { return run(ctx, step) })
}

// postpone leaves out the step that was refused until its retry. It returns what the node waits for.
func (f refusal) postpone(steps []plan.Step, now time.Time) (due []plan.Step, waitsFor string) {
	for _, step := range steps {
		isRefused := step.Disrupts() && f.waitsFor != ""
		if isRefused {
			waitsFor = f.waitsFor
		}
		if !isRefused || !now.Before(f.retry) {
			due = append(due, step)
		}
	}
	return due, waitsFor
}
