package agent

import (
	"cmp"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/internal/omaha"
)

// A nebraska keeps the state of one instance as that server does: an offer is a grant, which
// stays open until an event of type 3.
type nebraska struct {
	url                   string
	events                transcript
	grants, errors, pings atomic.Int32

	mu            sync.Mutex
	version       string // on offer
	arch          string // of its only group
	open, started bool
}

func newNebraska(w *world, version string) *nebraska {
	s := &nebraska{version: version, arch: "amd64"}
	s.url = w.serve(s.serve)
	return s
}

func (s *nebraska) serve(out http.ResponseWriter, r *http.Request) {
	request, err := omaha.ReadRequest(r.Body)
	if err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	app, status, check := request.Apps[0], "ok", ""
	if nebraskaArch(request) != s.arch {
		_, _ = fmt.Fprintf(out, `<response protocol="3.0"><app appid="%s" status="error-failedToRetrieveUpdatePackageInfo"/></response>`, app.ID)
		return
	}
	for _, e := range app.Events {
		s.events.add(fmt.Sprintf("%d/%d %s", e.Type, e.Result, e.Reason))
		s.open = s.open && e.Type != 3
		s.started = s.open
		if e.Result == 0 {
			s.errors.Add(1)
		}
	}
	switch {
	case app.UpdateCheck == nil && app.Ping != nil:
		s.pings.Add(1)
	case app.UpdateCheck == nil:
	case s.started:
		status = "error-updateInProgressOnInstance"
	case esp.CompareVersions(app.Version, s.version) >= 0:
		check = `<updatecheck status="noupdate"/>`
	default:
		if !s.open {
			s.grants.Add(1)
		}
		s.open = true
		check = `<updatecheck status="ok"><manifest version="` + s.version + `"/></updatecheck>`
	}
	_, _ = fmt.Fprintf(out, `<response protocol="3.0"><app appid="%s" status="%s">%s</app></response>`, app.ID, status, check)
}

// nebraskaArch goes by the board, then by the names that Nebraska has for an architecture, and else is amd64.
func nebraskaArch(request omaha.Request) string {
	boards := map[string]string{"amd64-usr": "amd64", "arm64-usr": "aarch64"}
	names := map[string]string{"arm": "aarch64", "aarch64": "aarch64", "x86": "x86"}
	return cmp.Or(boards[request.Apps[0].Board], names[request.OS.Arch], "amd64")
}

func TestNebraskaFindsTheGroupOfTheArchitecture(t *testing.T) {
	w := newWorld(t)
	server := &nebraska{version: "2.0.0", arch: "aarch64"}
	client := omaha.Client{URL: w.serve(server.serve), MachineID: "m", Version: "1", Platform: "x86-64/default"}
	_, err := client.Check(t.Context())
	require.ErrorContains(t, err, "check that it has the application")
	for _, client.Platform = range []string{"arm64/default", "arm64/metal-signed"} {
		version, err := client.Check(t.Context())
		require.NoError(t, err)
		require.Equal(t, "2.0.0", version)
	}
}

func (s *nebraska) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return fmt.Sprintf("%d grants, %d errors, open %v", s.grants.Load(), s.errors.Load(), s.open)
}

func (s *nebraska) offer(version string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.version = version
}

func (s *nebraska) awaitPings(t *testing.T, more int32) {
	t.Helper()
	want := s.pings.Load() + more
	await(t, "true", func() string { return fmt.Sprint(s.pings.Load() >= want) })
}

func TestFallbackIsTheLastThatTheServerHears(t *testing.T) {
	w := newWorld(t)
	w.publish("2")
	server := newNebraska(w, "2")
	n := w.node("a", "OMAHA_URL="+server.url)
	n.rebootsInto("2")
	n.failsGate("no network", "1")
	n.await("^idle: 2 was rejected")
	server.awaitPings(t, 3)
	await(t, "^1 grants, 1 errors, open false$", server.String)
	await(t, `3/0 no network\s*$`, server.events.String)

	server.offer("3")
	w.publish("3")
	n.updatesTo("3")
}

func TestOfferDuringARollbackIsDeclined(t *testing.T) {
	w := newWorld(t)
	w.publish("2")
	server := newNebraska(w, "2")
	n := w.node("a", "OMAHA_URL="+server.url)
	n.updatesTo("2")
	n.configure("REBOOT_STRATEGY=off OMAHA_URL=" + server.url)
	w.rollBack("2", "")
	n.await("^waiting: 1 starts at the next reboot")
	server.offer("3") // which is not published
	server.awaitPings(t, 3)
	await(t, "^2 grants, 0 errors, open false$", server.String)
	n.await("^waiting: 1 starts at the next reboot")
}

func TestFailingDownloadLeavesNoGrantOpen(t *testing.T) {
	w := newWorld(t)
	w.spoil(1<<30, damages()["missing"])
	w.publish("2")
	server := newNebraska(w, "2")
	n := w.node("a", "OMAHA_URL="+server.url)
	for _, reports := range []int32{1, 2} { // the second grant follows after declinedChecks
		await(t, "true", func() string { return fmt.Sprint(server.errors.Load() >= reports) })
		await(t, "open false$", server.String)
	}
	server.awaitPings(t, 1)
	w.intercept.Store(nil)
	n.updatesTo("2")
	await(t, `3/2\s*$`, server.events.String)
}

func TestCheckByHandLeavesNoGrant(t *testing.T) {
	w := newWorld(t)
	w.publish("2")
	server := newNebraska(w, "2")
	n := w.node("a", "UPDATES=off OMAHA_URL="+server.url)
	n.do(control.Command{Verb: "check"}, "")
	await(t, "^1 grants, 0 errors, open false$", server.String)
}

func TestNodeStaysInTouchWithoutItsRepository(t *testing.T) {
	w := newWorld(t)
	down := func(out http.ResponseWriter, _ *http.Request) bool {
		out.WriteHeader(http.StatusServiceUnavailable)
		return true
	}
	w.intercept.Store(&down)
	server := newNebraska(w, "2")
	w.node("a", "OMAHA_URL="+server.url).await("503")
	server.awaitPings(t, 2)
	await(t, "^0 grants", server.String)
}
