package tunnel

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/finding"
)

func strict(m *Member) { m.Report.IsStrict = true }

// public is three, with a public address for n2.
func public(edit func(*Member)) View {
	v := three(edit)
	v.Members[1].Address = netip.MustParseAddr("203.0.113.2")
	return v
}

func TestWhichPairsAreClosedFromTheStart(t *testing.T) {
	joined := func(v View) View {
		v.IsStrict = true
		return v
	}
	down := func(m *Member) { m.Report = nil }
	says := func(state State) func(*Member) {
		return func(m *Member) { m.Report.Peers = map[string]State{"n1": state} }
	}
	ownIsPublic, secondIsPublic, shared := three(strict), three(strict), three(strict)
	ownIsPublic.Members[0].Address = netip.MustParseAddr("203.0.113.1")
	secondIsPublic.Members[0].SecondAddress, secondIsPublic.Members[1].SecondAddress = netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("2001:db8::2")
	shared.Members[1].Address = netip.MustParseAddr("100.64.0.2")
	closed := Config{}.Following(three(strict))
	for name, c := range map[string]struct {
		before Config
		view   View
		want   bool
	}{
		"the peer joins":                {view: three(strict), want: true},
		"it has no status yet":          {view: three(down), want: true},
		"its first status":              {before: Config{}.Following(three(down)), view: three(func(m *Member) { m.Report = &Report{Phase: Starting} }), want: true},
		"this node joins":               {view: joined(three(unchanged)), want: true},
		"it joins a peer that is open":  {view: joined(three(says(Clear))), want: true},
		"the peer goes down":            {before: closed, view: three(down), want: true},
		"the peer falls back":           {before: closed, view: three(says(Clear)), want: true},
		"this node had fallen back":     {before: inClear(), view: three(says(Broken)), want: true},
		"an upgrade":                    {before: inClear(), view: joined(three(strict))},
		"an upgrade, the peer is down":  {before: inClear(), view: joined(three(down))},
		"an upgrade, shared addresses":  {before: inClear(), view: shared},
		"an upgrade, an old public one": {before: inClear(), view: public(says(Clear))},
		"the peer becomes public":       {before: inClear(), view: public(strict), want: true},
		"it is public and down":         {before: inClear(), view: joined(public(down)), want: true},
		"an old public one is down":     {before: inClear(), view: public(down)},
		"only this node is public":      {before: inClear(), view: ownIsPublic, want: true},
		"only IPv6 is public":           {before: inClear(), view: secondIsPublic, want: true},
		"the peer finds a VPN":          {before: closed, view: joined(three(says(VPN)))},
		"the peer has no tunnel":        {view: joined(three(func(m *Member) { m.Report = &Report{} }))},
	} {
		next := c.before.Following(c.view)
		require.Equal(t, c.want, next.Peers[0].IsClosed(), name)
		require.Equal(t, c.want, slices.Contains(next.Closed(), next.Peers[0].Addresses[0]), name)
		require.False(t, next.Peers[0].IsSealed, name)
	}
	require.True(t, closed.Opens(closed.Following(View{IsOff: true})))
	closed.Peers[0].IsViaVPN = true
	require.NotContains(t, closed.Closed(), address(2), "this node finds a VPN")
}

func TestFloatingAddresses(t *testing.T) {
	floating := address(100)
	held := func(address netip.Addr, holder string) View {
		v := three(unchanged)
		v.Floating = map[netip.Addr]string{address: holder}
		return v
	}
	first := sealed().Following(held(floating, "n2"))
	require.Equal(t, []netip.Addr{address(2), floating}, first.Behind(first.Peers[0]))
	require.Equal(t, []netip.Addr{address(3)}, first.Behind(first.Peers[1]))
	require.Equal(t, []netip.Addr{address(2), address(3)}, first.Followers())
	for _, holder := range []string{"n1", "n2", "n3"} {
		next := first.Following(held(floating, holder))
		require.Equal(t, []netip.Addr{address(2), address(3), floating}, next.Closed(), holder)
		require.False(t, first.Opens(next), "a failover to %s waits for no quorum", holder)
	}
	require.True(t, first.Opens(first.Following(three(unchanged))), "the lock is removed")
	require.Empty(t, inClear().Following(held(floating, "n2")).Closed(), "a pair in clear")
	require.NotContains(t, first.Following(held(floating, "n9")).Closed(), floating, "the holder is removed")
	for _, refused := range []string{"10.0.0.1", "10.0.0.3", "127.0.0.1", "224.0.0.1", "fd00::100"} {
		c := sealed().Following(held(netip.MustParseAddr(refused), "n2"))
		require.Equal(t, sealed().Closed(), c.Closed(), refused)
		require.Equal(t, []netip.Addr{address(2)}, c.Behind(c.Peers[0]), refused)
	}
}

func TestArrive(t *testing.T) {
	running := func(state State) Report {
		return Report{Phase: Running, Port: LastPort, Peers: map[string]State{"old": state}}
	}
	fine := Report{Phase: Running}
	found := []finding.Finding{{Kind: finding.Disk, Cause: "full"}, {Kind: finding.Tunnel, Cause: "dropped"}}
	for name, c := range map[string]struct {
		reports  map[string]Report
		findings []finding.Finding
		isFinal  bool
		want     string
	}{
		"encrypted":        {reports: map[string]Report{"new": fine, "old": fine}, findings: found[:1], isFinal: true},
		"a VPN":            {reports: map[string]Report{"new": running(VPN), "old": fine}, isFinal: true},
		"off":              {reports: map[string]Report{"new": {Phase: Disabled}, "old": {Phase: Starting}}, isFinal: true},
		"the peer is down": {reports: map[string]Report{"new": running(Broken)}, isFinal: true},
		"no status yet":    {reports: map[string]Report{"old": fine}, want: "does not report"},
		"starting":         {reports: map[string]Report{"new": {Phase: Starting}, "old": fine}, want: "UDP port 2384"},
		"connecting":       {reports: map[string]Report{"new": running(Connecting), "old": fine}, want: "old is confirmed yet; allow UDP port 2393"},
		"the peer lags":    {reports: map[string]Report{"new": fine, "old": {Phase: Running, Peers: map[string]State{"new": Connecting}}}, want: "UDP port"},
		"closed":           {reports: map[string]Report{"new": running(Broken), "old": fine}, findings: found, isFinal: true, want: "dropped"},
		"clear":            {reports: map[string]Report{"new": running(Clear), "old": fine}, findings: found, isFinal: true, want: "dropped"},
	} {
		got := Arrive(c.reports, "new", c.findings)
		require.Equal(t, c.isFinal, got.IsFinal, name)
		if c.want == "" {
			require.Empty(t, got.Findings, name)
			continue
		}
		require.Len(t, got.Findings, 1, name)
		require.Contains(t, got.Findings[0].Error(), c.want, name)
	}
}
