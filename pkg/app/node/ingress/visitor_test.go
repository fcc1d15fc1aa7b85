package ingress

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// A watchedSite is shop.test, with a visitor on a clock that only the test moves.
type watchedSite struct {
	Visitor
	site     site
	status   project.Status
	failure  error
	delay    time.Duration
	requests int
}

func watchSite(t *testing.T, test func(*testing.T, *watchedSite)) {
	synctest.Test(t, func(t *testing.T) {
		w := &watchedSite{site: site{Route: project.Route{Host: "shop.test"}, group: "shop"}, status: 200}
		w.request = func(context.Context, project.Route) (project.Status, error) {
			w.requests++
			status, failure := w.status, w.failure
			time.Sleep(w.delay)
			return status, failure
		}
		w.follow([]site{w.site}, nil)
		test(t, w)
		time.Sleep(w.delay)
	})
}

func (w *watchedSite) after(d time.Duration) (last project.Visit) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(tick) {
		last = w.visits(time.Now())[w.site.Host]
		synctest.Wait()
	}
	return last
}

func TestOnlyAFailureThatLastsCounts(t *testing.T) {
	watchSite(t, func(t *testing.T, w *watchedSite) {
		require.Equal(t, project.Visit{IsChecked: true, Status: 200, HasAnswered: true}, w.after(10*time.Minute))
		require.Equal(t, 10, w.requests)
		w.status = 500
		require.Equal(t, project.Visit{IsChecked: true, Status: 500, HasAnswered: true}, w.after(lasting-tick))
		require.True(t, w.after(revisitInterval).IsLasting)
		w.status, w.failure = project.NoResponse, errors.New("the proxy is away")
		require.Equal(t, project.Visit{IsChecked: true, Status: 500, IsLasting: true, HasAnswered: true}, w.after(time.Hour))
		w.status, w.failure = 404, nil
		require.Equal(t, project.Visit{IsChecked: true, Status: 404, HasAnswered: true}, w.after(revisitInterval+tick))
	})
}

func TestAStoppedOrUncheckedSiteGetsNoRequest(t *testing.T) {
	for _, edit := range []func(*site){
		func(s *site) { s.isStopped = true }, func(s *site) { s.IsUnchecked = true }, func(s *site) { s.Path = ".evil.test/" },
	} {
		watchSite(t, func(t *testing.T, w *watchedSite) {
			w.after(time.Minute)
			edit(&w.site)
			w.follow([]site{w.site}, nil)
			require.Empty(t, w.Visit(t.Context(), "shop"))
			require.Equal(t, project.Visit{HasAnswered: true}, w.after(time.Hour))
			require.Equal(t, 1, w.requests)
		})
	}
}

func TestACommandGetsAFreshResponseOrHearsThatItIsOverdue(t *testing.T) {
	watchSite(t, func(t *testing.T, w *watchedSite) {
		w.after(2 * tick)
		require.Empty(t, w.Visit(t.Context(), "blog"))
		w.status = 500
		require.True(t, w.Visit(t.Context(), "shop")[0].Fails())

		w.status, w.delay, w.requests = 200, time.Minute, 0
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.True(t, w.Visit(ctx, "shop")[0].IsOverdue)
		require.Equal(t, []project.FreshVisit{{Host: "shop.test", Visit: project.Visit{IsChecked: true, Status: 200, HasAnswered: true}}}, w.Visit(t.Context(), "shop"))
		require.Equal(t, 1, w.requests)
	})
}

func TestARestartOrAMoveOfTheProxyForgetsNothing(t *testing.T) {
	failing := project.Visit{IsChecked: true, Status: 500, IsLasting: true, HasAnswered: true}
	reports := map[string]map[string]project.Certificate{"n1": {"shop.test": {Visit: failing}}, "n3": {"shop.test": {}}}
	require.Equal(t, project.Visit{HasAnswered: true}, visitsIn(reports, "n2")["shop.test"])
	watchSite(t, func(t *testing.T, w *watchedSite) {
		w.status = 500
		w.follow(nil, nil)
		w.follow([]site{w.site}, visitsIn(reports, "n1"))
		require.Equal(t, failing, w.after(2*tick))
	})
}

func TestACommandHearsOfAProxyThatDoesNotRespond(t *testing.T) {
	watchSite(t, func(t *testing.T, w *watchedSite) {
		w.after(2 * tick)
		w.status, w.failure = project.NoResponse, errors.New("the proxy is away")
		require.True(t, w.Visit(t.Context(), "shop")[0].Fails())
		require.False(t, w.after(time.Hour).Fails(), "the cluster's problem is that of the proxy")
		w.status, w.failure = 200, nil
		require.False(t, w.Visit(t.Context(), "shop")[0].Fails())
	})
}
