package gate

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	mobynetwork "github.com/moby/moby/api/types/network"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/update/internal/lock"
)

// A shop is a host with one site, whose page /health responds with status.
type shop struct {
	*host
	status atomic.Int32
	route  project.Route
	others []project.Route
}

func newShop(t *testing.T) *shop {
	s := &shop{host: newHost(t)}
	s.status.Store(http.StatusOK)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Host == "shop.test" && r.URL.Path == "/health" {
			w.WriteHeader(int(s.status.Load()))
		}
	}))
	t.Cleanup(server.Close)
	address := netip.MustParseAddrPort(server.Listener.Addr().String())
	s.route = project.Route{Host: "shop.test", Service: "web", Port: address.Port(), Path: "/health"}
	s.assign()
	s.containers["shop-web-1"] = describe(container.InspectResponse{
		Name: "/shop-web-1", HostConfig: &container.HostConfig{},
		State:           &container.State{Status: container.StateRunning},
		Config:          &container.Config{Labels: map[string]string{project.GroupLabel: "shop", condition.ServiceLabel: "web"}},
		NetworkSettings: &container.NetworkSettings{Networks: map[string]*mobynetwork.EndpointSettings{"shop_default": {IPAddress: address.Addr()}}},
	})
	return s
}

func (s *shop) assign() {
	routes, err := json.Marshal(append([]project.Route{s.route}, s.others...))
	require.NoError(s.t, err)
	part, err := json.Marshal(project.Service{Name: "web", Definition: project.Definition{"x-corebox-https": routes}})
	require.NoError(s.t, err)
	s.write(path.Join(project.DataDir, "shop/parts/1"), string(project.Pack(part)))
	s.write(project.AssignmentPath("shop"), `{"services": [{"name": "web", "part": "1"}]}`)
}

func (s *shop) breaks() { s.status.Store(http.StatusInternalServerError) }

func TestSites(t *testing.T) {
	const postponed = "postponed: site shop.test: responds with 500"
	asIs := func(*shop) {}
	for name, c := range map[string]struct {
		before, after func(*shop)
		want          string
	}{
		"answers":          {asIs, asIs, kept},
		"asks for a login": {asIs, func(s *shop) { s.status.Store(http.StatusUnauthorized) }, kept},
		"fails":            {asIs, (*shop).breaks, postponed},
		"failed before":    {(*shop).breaks, asIs, kept},
		"is unchecked":     {func(s *shop) { s.route.IsUnchecked = true; s.assign() }, (*shop).breaks, kept},
		"has left":         {asIs, func(s *shop) { s.breaks(); s.write(project.AssignmentPath("shop"), "{}") }, kept},
		"was stopped": {asIs, func(s *shop) {
			s.breaks()
			s.write(projectdir.Local{Root: "/", Group: "shop"}.StopMark("web", "0"), "")
		}, kept},
		"has standbys": {func(s *shop) { s.containers["shop-web-1"].labels[project.LockLabel] = "web" }, (*shop).breaks, kept},
		"starts slowly": {asIs, func(s *shop) {
			s.breaks()
			s.at(8*time.Minute, func() { s.status.Store(http.StatusOK) })
		}, kept},
		"loses its container": {asIs, func(s *shop) { s.breaks(); s.exit("shop-web-1") },
			"rejected: group container shop-web-1: exited with exit code 2; site shop.test: responds with 500"},
		"has no quorum": {asIs, func(s *shop) { s.breaks(); s.storeErr = lock.ErrOutage },
			fmt.Sprintf("postponed: kvd: %v; site shop.test: responds with 500", lock.ErrOutage)},
		"has no network": {asIs, func(s *shop) { s.breaks(); s.network = survey{"IPv4 address": {problem: "missing", outage: true}} },
			"postponed: IPv4 address: missing; site shop.test: responds with 500"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t)
			c.before(s)
			s.reboot(s.capture())
			c.after(s)
			require.Equal(t, c.want, s.outcome())
		})
	}
}

func TestADatabaseThatStaysDownElsewhereCostsOneTrial(t *testing.T) {
	s := newShop(t)
	s.reboot(s.capture())
	s.breaks()
	require.Contains(t, s.outcome(), "postponed")
	s.clock = time.Hour
	s.reboot(s.capture())
	require.Equal(t, kept, s.outcome())
}

func TestADrainedSiteCountsOnlyIfTheRebootRestoresIt(t *testing.T) {
	const name = sitePrefix + "shop.test"
	s := newShop(t)
	undrained := s.capture()
	s.breaks()
	b := s.capture()
	b.Restore(undrained)
	require.False(t, b.Works[name], "a hook has put up a maintenance page")

	s.exit("shop-web-1")
	b = s.capture()
	b.Restore(undrained)
	require.True(t, b.Works[name], "a hook has stopped its container")
}

func TestSitesInTheBaselinesOfOtherReleases(t *testing.T) {
	s := newShop(t)
	b := s.capture()
	require.True(t, b.Works[sitePrefix+"shop.test"])
	require.True(t, b.judge(survey{}).passed(), "an earlier gate surveys no site")

	delete(b.Works, sitePrefix+"shop.test")
	s.reboot(b)
	s.breaks()
	require.Equal(t, kept, s.outcome(), "an earlier updater records none")
}

func TestSitesThatHangDoNotAddUp(t *testing.T) {
	const count = 8
	var waiting sync.WaitGroup
	waiting.Add(count)
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		waiting.Done()
		waiting.Wait()
	}))
	t.Cleanup(server.Close)
	s := newShop(t)
	for i := range count {
		s.others = append(s.others, project.Route{Host: fmt.Sprint(i, ".test"), Port: netip.MustParseAddrPort(server.Listener.Addr().String()).Port()})
	}
	s.assign()
	require.Len(t, s.capture().worked(sitePrefix), 1+count, "each responds once all have their request")
}
