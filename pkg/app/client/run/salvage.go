package run

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file carries out a plan.Salvage.

// salvage continues the error of a restore into a cluster that did not have the application.
func (r *restore) salvage(ctx context.Context, failure error) error {
	salvage := plan.Salvage{Entries: r.Project.Manifest.Services}
	var stopped []string
	for r.groups().Rollouts[r.name].Phase == rollout.Reverted {
		more := salvage.Next(stopped, r.groups().Rollouts[r.name].Failure)
		if more == nil {
			return failure
		}
		stopped = more
		r.sayf("%s: rolling it out again, with %s stopped", r.name, strings.Join(stopped, ", "))
		if err := r.rollOutWithout(ctx, stopped); err != nil {
			return fmt.Errorf("%w; cannot start the other services: %w", failure, err)
		}
	}
	if len(stopped) == 0 {
		return failure
	}
	const format = "%w; the data is restored, and the application runs without %s; correct your files and run %s, or repair the data with %s, and then run %s"
	words := r.groups().Words
	repair := words.OfAppctl().Quote("run", r.name, stopped[0], "COMMAND")
	return fmt.Errorf(format, failure, strings.Join(stopped, ", "), words.Quote("deploy", r.name), repair, words.Quote("start", r.name))
}

// rollOutWithout does not fail if that rollout is reverted too. The catalog has its end.
func (r *restore) rollOutWithout(ctx context.Context, stopped []string) error {
	d, err := r.draftWithout(ctx, stopped)
	if err != nil {
		return err
	}
	j, err := r.planQuietly(ctx, d)
	if err != nil {
		return err
	}
	r.stored, _, err = j.store(ctx)
	if err != nil {
		return err
	}
	failure := r.follow(r.stored)
	if err := r.reload(ctx); err != nil {
		return err
	}
	if r.groups().Rollouts[r.name].Phase == rollout.Reverted {
		return nil
	}
	return failure
}

// draftWithout returns the restore's revision with some services stopped, as by `appctl stop`. A migration among them is skipped.
func (r *restore) draftWithout(ctx context.Context, stopped []string) (d catalog.Draft, err error) {
	d = r.Project.Draft
	d.Number, d.Note = r.stored.Number+1, "stop "+strings.Join(stopped, " ")
	d.Cause = project.Cause{Verb: string(plan.Stop), Services: stopped, Sources: d.Cause.Sources, CopyOf: d.Cause.CopyOf}
	d.GivenUp = stopped
	d.Skips, d.Consents.Arriving = slices.Concat(d.Skips, stopped), nil
	m := r.Project.Manifest
	m.Services = slices.Clone(m.Services)
	for i, s := range r.Project.Services {
		if !slices.Contains(stopped, s.Name) {
			continue
		}
		m.Services[i], err = r.groups().AddService(ctx, r.name, s.Stop(), m.Services[i].Placement)
		if err != nil {
			return d, err
		}
	}
	d.Text = m.Encode()
	return d, nil
}
