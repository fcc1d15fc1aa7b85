package provision

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

// openPort is a TCP port of the service web, as noded reports it.
func openPort(name string, host, target uint16) drainer.Result {
	return drainer.Result{
		Kind: drainer.Service, ID: fmt.Sprint("shop-web-1:", host), Name: name, Group: "shop", Container: true, Presumed: true,
		Port: drainer.Port{Service: "web", Target: target, Endpoint: netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), host)},
	}
}

func closedPort(name string, host, target uint16) drainer.Result {
	r := openPort(name, host, target)
	r.Problem = "refused"
	return r
}

func TestOnlyAPortThatWasOpenRevertsATrial(t *testing.T) {
	type results = []drainer.Result
	web, unused := openPort("web", 8080, 80), closedPort("web-8443", 8443, 8443)
	udp := drainer.Result{Kind: drainer.Service, ID: "shop-web-1:8443:udp", Name: "web-8443", Group: "shop", Container: true}
	healthy := openPort("web-8443", 8443, 8443)
	healthy.Presumed = false
	for name, c := range map[string]struct {
		before, now results
		closed      []string
		reverts     bool
		wasUnused   []string
		unused      []string
	}{
		"beside UDP":       {before: results{web, unused, udp}, now: results{web, unused, udp}, wasUnused: []string{"web-8443"}, unused: []string{"web-8443"}},
		"added beside UDP": {before: results{web, udp}, now: results{web, unused, udp}, unused: []string{"web-8443"}},
		"a new lowest port": {
			before: results{web}, now: results{closedPort("web", 25, 25), openPort("web-80", 8080, 80)}, unused: []string{"web"},
		},
		"now the lowest port": {
			before: results{web, unused}, now: results{closedPort("web", 8443, 8443)}, wasUnused: []string{"web-8443"}, unused: []string{"web-8443", "web"},
		},
		"closed behind a health check": {before: results{healthy}, closed: []string{healthy.ID}, now: results{unused}, unused: []string{"web-8443"}},
		"lost its listener earlier":    {before: results{web, unused}, now: results{web, unused}},

		"open behind a health check":  {before: results{healthy}, now: results{unused}, reverts: true},
		"closes beside UDP":           {before: results{web, openPort("web-8443", 8443, 8443), udp}, now: results{web, unused, udp}, reverts: true},
		"closes under another name":   {before: results{web}, now: results{openPort("web", 25, 25), closedPort("web-80", 8080, 80)}, reverts: true},
		"another port of the node":    {before: results{web}, now: results{closedPort("web", 32768, 80)}, reverts: true},
		"another port of the service": {before: results{web}, now: results{closedPort("web", 8080, 81)}, reverts: true},
		"the only one has moved":      {before: results{web}, now: results{closedPort("web", 8081, 81)}, reverts: true},
	} {
		t.Run(name, func(t *testing.T) {
			for i := range c.now {
				c.now[i].Version = "2"
			}
			g := serviceGate{Before: c.before, Closed: c.closed, Projects: true}
			if c.reverts {
				require.ErrorContains(t, g.judge(c.now), "refused")
				return
			}
			require.NoError(t, g.judge(c.now))
			require.Equal(t, c.unused, g.unusedPorts("shop", c.wasUnused, c.now))
		})
	}
}

func TestAPortBehindAHealthCheckIsTried(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	r := openPort("web", netip.MustParseAddrPort(listener.Addr().String()).Port(), 80)
	r.Presumed = false
	require.Empty(t, closedPorts(t.Context(), []string{"shop"}, []drainer.Result{r}))
	require.NoError(t, listener.Close())
	require.Equal(t, []string{r.ID}, closedPorts(t.Context(), []string{"shop"}, []drainer.Result{r}))
	require.Empty(t, closedPorts(t.Context(), []string{"blog"}, []drainer.Result{r}), "its project does not change")
}

func TestAPortThatHasEverWorkedStillCounts(t *testing.T) {
	n := &Node{Root: t.TempDir()}
	l := projectdir.Local{Root: n.Root, Group: "shop"}
	require.NoError(t, os.MkdirAll(l.Path(), 0o700))
	trial := func(before []drainer.Result, now ...drainer.Result) error {
		return n.judgeServices(trialState{Projects: []string{"shop"}, Services: serviceGate{Before: before, Projects: true}}, now)
	}
	closed, off := closedPort("web", 8080, 80), closedPort("web-8443", 8443, 8443)
	require.NoError(t, trial(nil, closed, off), "neither has had a listener")
	require.NoError(t, l.NoteWorked("web", 80))
	require.ErrorContains(t, trial(nil, closed, off), "service web fails", "it was stopped")
	replaced := closed
	replaced.Version = "2"
	require.ErrorContains(t, trial([]drainer.Result{closed, off}, replaced, off), "service web fails", "it was broken")

	require.NoError(t, trial([]drainer.Result{closed, off}, closed, off), "a broken service that stays blocks no other")
	require.Equal(t, []string{"web-8443"}, l.UnusedPorts(), "and remains a problem")
}

func TestAPortThatIsOpenForOneClientCountsAsClosed(t *testing.T) {
	transfer := openPort("web-101", 101, 101)
	results := []drainer.Result{openPort("web", 21, 21), closedPort("web-100", 100, 100), transfer, closedPort("web-102", 102, 102)}
	require.Equal(t, []string{transfer.ID}, closedPorts(t.Context(), []string{"shop"}, results))
}
