package apps

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/base/clock"
)

// certificateWait is short, because the DNS records often lead to the lost server still.
const certificateWait = 30 * time.Second

// A siteCheck ends a recovery. A new proxy does not know that their sites have answered before, so
// their rollouts only warn of one that fails. The applications share one wait, so that none holds up another.
type siteCheck struct {
	client  *Client
	began   time.Time // before the first application was started
	waiting time.Time // since the first site was checked
}

// judge fails if the proxy has a site's certificate, and the site gives no answer. From now on that is a problem of the
// application too. It returns an earlier failure without looking.
func (s *siteCheck) judge(ctx context.Context, name string, failure error) error {
	revision := s.client.groups().InEffect(name)
	if len(revision.Routes) == 0 {
		return failure
	}
	if err := s.client.runner().InheritSites(ctx, name); err != nil {
		return cmp.Or(failure, err)
	}
	if failure != nil || len(revision.Stopped) > 0 { // a site may need the stopped service
		return failure
	}
	if s.waiting.IsZero() {
		s.waiting = time.Now()
	}
	if err := s.awaitCertificates(ctx, name); err != nil {
		return err
	}
	left := max(revision.Timeout-time.Since(s.waiting), time.Second)
	change := &facts.Change{Intent: plan.Intent{Verb: plan.Restore, Application: name, Words: s.client.Words, Timeout: left}}
	if err := s.client.reader().ReadStates(ctx, change); err != nil {
		return err
	}
	expected := plan.Plan{Application: name}
	for _, route := range revision.Routes {
		expected.Health.Sites = append(expected.Health.Sites, route.Name())
	}
	quiet := s.client.runner()
	quiet.Warn = func(string) {} // the rollout has printed them
	return quiet.Judge(ctx, change, expected, s.began)
}

func (s *siteCheck) awaitCertificates(ctx context.Context, name string) error {
	isPending := func(a appstatus.Application) bool {
		return slices.ContainsFunc(a.Certificates, judge.Certificate.IsPending)
	}
	for time.Since(s.waiting) < cmp.Or(s.client.patience, certificateWait) {
		all, err := s.client.runner().Status.At(appstatus.Brief).Read(ctx, name)
		if err == nil && !slices.ContainsFunc(all, isPending) { // the verdict reports an error
			return nil
		}
		if !clock.Sleep(ctx, time.Second) {
			break
		}
	}
	return ctx.Err()
}
