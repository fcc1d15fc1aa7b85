package run

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file starts and stops the proxy for HTTPS, which runs only while some application has a domain.

func (j job) startProxy(ctx context.Context, nodes []string) error {
	err := j.adjustProxy(ctx, nodes)
	if errors.Is(err, catalog.ErrStale) { // another deploy has started it first
		err = j.adjustProxy(ctx, nodes)
	}
	switch {
	case err == nil:
		j.correctProxyNodes(nodes)
		return nil
	case len(j.Requests) > 0:
		return fmt.Errorf("%s is restored, but the proxy for HTTPS cannot start: %w", j.name, err)
	case j.plan.StartsProxyLast():
		return fmt.Errorf("%s has given up its ports, but the proxy for HTTPS cannot start; %s goes back: %w", j.name, j.groups().Words.Quote("rollback", j.name), err)
	}
	return fmt.Errorf("%s was left as it is, because the proxy for HTTPS cannot start: %w", j.name, err)
}

// correctProxyNodes is for a proxy that another command has started on other nodes than this plan has named.
func (j job) correctProxyNodes(planned []string) {
	d := j.Project.Draft
	if len(d.Routes) == 0 || slices.Equal(j.groups().ProxyNodes(d), planned) {
		return
	}
	hosts := lists.Map(d.Routes, func(route project.Route) string { return route.Host })
	places := lists.Map(j.groups().ProxyNodes(d), func(node string) string { return fmt.Sprintf("%s (%s)", node, j.groups().Nodes[node].Address) })
	for _, host := range slices.Compact(slices.Sorted(slices.Values(hosts))) {
		const format = "%s has to lead to the ports 80 and 443 of %s, not of %s, because another deploy has started the proxy first"
		j.warnf(format, host, strings.Join(places, ", "), strings.Join(planned, ", "))
	}
}

// stopProxy leaves it running if a domain still needs it.
func (j job) stopProxy(ctx context.Context) {
	if err := j.adjustProxy(ctx, nil); err != nil && ctx.Err() == nil { // after an interrupt the rollout goes on
		j.warnf("cannot stop the proxy for HTTPS, if no name needs it: %v", err)
	}
}

// stopUnneededProxy is for a plan that has failed, and may have started the proxy for nothing.
func (j job) stopUnneededProxy(ctx context.Context) {
	if slices.ContainsFunc(j.plan.Steps, func(s plan.Step) bool { return s.Action == plan.StartProxy }) {
		j.stopProxy(ctx)
	}
}

// adjustProxy takes the nodes of a proxy that is about to be needed.
func (r Runner) adjustProxy(ctx context.Context, expected []string) error {
	if err := r.groups().Refresh(ctx); err != nil {
		return err
	}
	d, err := r.groups().DraftProxy(ctx, plan.ProxyOptions{}, expected, io.Discard)
	if err != nil || d.Text == nil {
		return err
	}
	return r.runQuietly(ctx, d)
}

// takeProxyBack undoes a change of the proxy's settings after which a domain is no longer served.
func (j job) takeProxyBack(ctx context.Context, failure error) error {
	earlier, began := j.Now.Revision.Number, time.Now()
	for line := range strings.SplitSeq(failure.Error(), "\n") {
		j.Say(line)
	}
	if err := j.rollBack(ctx, j.name, earlier); err != nil {
		return fmt.Errorf("cannot take the change back; run %s: %w", j.groups().Words.Quote("rollback", j.name, strconv.Itoa(earlier)), err)
	}
	afterwards := j.Judge(ctx, j.Change, j.plan, began)
	return errors.Join(errors.New("the proxy has its earlier settings again, because a site did not work with the new ones"), afterwards)
}

// ForeseeProxy fails if a plan starts the proxy before anything else, and that could not start. It is for a dry run.
func (r Runner) ForeseeProxy(ctx context.Context, p plan.Plan) error {
	at := slices.IndexFunc(p.Steps, func(s plan.Step) bool { return s.Action == plan.StartProxy })
	if at < 0 || p.StartsProxyLast() {
		return nil
	}
	d, err := r.groups().DraftProxy(ctx, plan.ProxyOptions{}, p.Steps[at].Nodes, io.Discard)
	if err != nil || d.Text == nil {
		return err
	}
	_, err = r.planQuietly(ctx, d)
	return err
}
