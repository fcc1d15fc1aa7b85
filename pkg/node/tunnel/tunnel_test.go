package tunnel

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func key(n int) string { return base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{byte(n)}, 32)) }

func address(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(n)}) }

func member(n int) Member {
	return Member{Name: fmt.Sprint("n", n), MachineID: fmt.Sprint(n), Address: address(n), Report: &Report{Phase: Running, Key: key(n), Port: FirstPort}}
}

// three is the view of n1, after an edit of n2.
func three(edit func(*Member)) View {
	v := View{Self: "n1", Members: []Member{member(1), member(2), member(3)}}
	edit(&v.Members[1])
	return v
}

func unchanged(*Member) {}

func handshakes(keys ...string) map[string]Counter {
	counters := map[string]Counter{}
	for _, key := range keys {
		counters[key] = Counter{HasShakenHands: true}
	}
	return counters
}

// inClear is what an earlier release has stored for private addresses without a handshake.
func inClear() Config {
	return Config{Port: FirstPort, Peers: []Peer{{Name: "n2", MachineID: "2"}, {Name: "n3", MachineID: "3"}}}
}

func sealed() Config {
	return Config{Port: FirstPort}.Following(three(unchanged)).Sealing(handshakes(key(2), key(3)))
}

func TestOnlyAHandshakeSeals(t *testing.T) {
	open := inClear().Following(three(unchanged))
	require.Empty(t, open.Sealing(map[string]Counter{key(2): {Received: 148}}).Closed())
	require.Equal(t, []netip.Addr{address(3)}, open.Sealing(handshakes(key(3), key(9))).Closed())
	require.Empty(t, open.Closed(), "the earlier config")
	require.False(t, open.Opens(sealed()))

	open.Peers[0].IsViaVPN, open.Peers[1].ReportsVPN = true, true
	require.Empty(t, open.Sealing(handshakes(key(2), key(3))).Closed())
	require.False(t, open.NeedsInterface())
}

func TestWhatOpensAPair(t *testing.T) {
	for name, c := range map[string]struct {
		view    View
		opens   bool
		wantKey string
	}{
		"nothing":                {view: three(unchanged), wantKey: key(2)},
		"the peer is down":       {view: three(func(m *Member) { m.Report = nil }), wantKey: key(2)},
		"its noded starts":       {view: three(func(m *Member) { m.Report = &Report{Phase: Starting} }), wantKey: key(2)},
		"it has lost its tunnel": {view: three(func(m *Member) { m.Report = &Report{Phase: Running} }), wantKey: key(2)},
		"it says that it is off": {view: three(func(m *Member) { m.Report = &Report{Phase: Disabled} }), wantKey: key(2)},
		"it claims a VPN":        {view: three(func(m *Member) { m.Report.Peers = map[string]State{"n1": VPN} }), wantKey: key(2)},
		"it has a new key":       {view: three(func(m *Member) { m.Report.Key = key(9) }), wantKey: key(9)},
		"it has no port":         {view: three(func(m *Member) { m.Report.Key, m.Report.Port = key(9), 0 }), wantKey: key(2)},
		"its key is short":       {view: three(func(m *Member) { m.Report.Key = "a2V5" }), wantKey: key(2)},
		"it has another's key":   {view: three(func(m *Member) { m.Report.Key = key(3) }), wantKey: key(2)},
		"it respells that key":   {view: three(func(m *Member) { m.Report.Key = key(3) + "\n" }), wantKey: key(2)},
		"the replica is empty":   {view: View{Self: "n1", Members: []Member{member(3)}}, wantKey: key(2)},
		"an earlier release":     {view: three(func(m *Member) { m.Report = &Report{} }), opens: true},
		"it is removed":          {view: View{Self: "n1", Members: []Member{member(1), member(3)}}, opens: true},
		"the setting":            {view: View{Self: "n1", IsOff: true}, opens: true},
	} {
		next := sealed().Following(c.view)
		require.Equal(t, c.opens, sealed().Opens(next), name)
		p := next.peerFor(c.view.memberOrSecond())
		require.Equal(t, c.wantKey, p.Key, name)
		require.Equal(t, !c.opens, p.IsSealed && p.IsConnectable(), name)
		if !c.view.IsOff {
			require.Contains(t, next.Closed(), address(3), name)
			require.EqualValues(t, FirstPort, next.Port, name)
		}
	}
}

func TestAnotherNodeWithTheSameNameIsNew(t *testing.T) {
	replaced := three(func(m *Member) { m.MachineID, m.Report = "new", nil })
	for _, before := range []Config{sealed(), inClear()} {
		next := before.Following(replaced)
		require.Equal(t, Peer{Name: "n2", MachineID: "new", Addresses: []netip.Addr{address(2)}, NeedsTunnel: true}, next.Peers[0])
		require.True(t, before.Forgets(next))
	}
}

func TestAViewThatLacksAnOpenPeerForgetsIt(t *testing.T) {
	open := inClear().Following(three(unchanged))
	require.False(t, open.Forgets(open.Following(three(func(m *Member) { m.Report = nil }))))
	require.True(t, open.Forgets(open.Following(View{Self: "n1", Members: []Member{member(1), member(3)}})))
}

func (v View) memberOrSecond() Member {
	if m, found := v.find("n2"); found {
		return m
	}
	return member(2)
}

func TestTwoNewPeersWithOneKey(t *testing.T) {
	c := Config{}.Following(three(func(m *Member) { m.Report.Key = key(3) }))
	require.Equal(t, []string{key(3), ""}, []string{c.Peers[0].Key, c.Peers[1].Key})
}

func TestAPeerReportsAVPNUntilItFallsBack(t *testing.T) {
	c := Config{}.Following(three(func(m *Member) { m.Report.Peers = map[string]State{"n1": VPN} }))
	require.True(t, c.Peers[0].IsLeftAlone())
	require.False(t, c.Peers[1].IsLeftAlone())
	require.False(t, c.Following(three(func(m *Member) { m.Report = &Report{} })).Peers[0].IsLeftAlone())
}

func TestAddresses(t *testing.T) {
	own, second := netip.MustParseAddr("fd00::1"), netip.MustParseAddr("fd00::2")
	v := three(func(m *Member) { m.SecondAddress = second })
	require.Equal(t, []netip.Addr{address(2), address(3)}, sealed().Following(v).Closed(), "this node has no IPv6")
	v.Members[0].SecondAddress = own
	require.Equal(t, []netip.Addr{address(2), second, address(3)}, sealed().Following(v).Closed())
	v.Members[2].Address, v.Members[2].SecondAddress = second, address(3)
	moved := sealed().Following(v)
	require.Equal(t, []netip.Addr{address(2)}, moved.Peers[0].Addresses, "another node advertises its second address")
	require.Equal(t, []netip.Addr{second, address(3)}, moved.Peers[1].Addresses)
}

func TestANodeThatHasLostItsFileSealsWhatItsPeersHave(t *testing.T) {
	for state, isSealed := range map[State]bool{Encrypted: true, Broken: true, Clear: false, Connecting: false, VPN: false} {
		c := Recovering(three(func(m *Member) { m.Report.Peers = map[string]State{"n1": state} }))
		require.Equal(t, isSealed, c.Peers[0].IsSealed, state)
		require.Equal(t, isSealed, c.Peers[0].IsClosed(), state)
	}
	require.True(t, Recovering(three(func(m *Member) { m.Report = nil })).Peers[0].IsSealed, "one that is down")
	require.False(t, Recovering(three(func(m *Member) { m.Report = &Report{} })).Peers[0].IsSealed, "an earlier release")
}

func TestFile(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Dir(root+File), 0o755))
	c, err := Load(root)
	require.NoError(t, err)
	require.Zero(t, c)
	require.NoError(t, sealed().Save(root))
	c, err = Load(root)
	require.NoError(t, err)
	require.Equal(t, sealed(), c)
	for _, damaged := range []string{``, `{`, `{}`, `null`, "\x00\x00", `{"peers": [{}]}`, `{"addresses": [""], "peers": [{}]}`} {
		require.NoError(t, os.WriteFile(root+File, []byte(damaged), 0o644))
		c, err = Load(root)
		require.NoError(t, err, damaged)
		require.Equal(t, sealed(), c, damaged)

		require.NoError(t, os.WriteFile(root+SpareFile, []byte(damaged), 0o644))
		_, err = Load(root)
		require.ErrorContains(t, err, File, damaged)
		require.NoError(t, sealed().Save(root))
	}
	require.NoError(t, os.Remove(root+File))
	c, err = Load(root)
	require.NoError(t, err)
	require.Zero(t, c, "release 0.8.0 leaves the spare behind")
}

func TestMonitor(t *testing.T) {
	open := inClear().Following(three(unchanged)).Sealing(handshakes(key(3)))
	down, earlier := three(func(m *Member) { m.Report = nil }), three(func(m *Member) { m.Report = &Report{} })
	keyless, otherPort := three(func(m *Member) { m.Report.Key = "" }), three(func(m *Member) { m.Report.Port = LastPort })
	closed := Config{Port: FirstPort}.Following(three(unchanged)).Sealing(handshakes(key(3)))
	for name, c := range map[string]struct {
		config        Config
		before, after View
		received      int64
		early, late   State
		want          string
	}{
		"it responds":           {config: sealed(), received: 32},
		"it is silent":          {config: sealed(), late: Broken, want: "n1: tunnel broken: nothing arrives through the tunnel from n2, although the store does hear from there; allow UDP port 2384 between"},
		"it is down":            {config: sealed(), before: down, after: down},
		"it may have died":      {config: sealed(), after: View{Self: "n1", Members: three(unchanged).Members, LeaseTTL: time.Minute}},
		"it has just booted":    {config: sealed(), before: down},
		"UDP is dropped":        {config: open, early: Connecting, late: Clear, want: "n1: warning: tunnel blocked: traffic to n2 is not encrypted, because no handshake has succeeded; allow UDP port 2384 "},
		"closed from the start": {config: closed, early: Connecting, late: Broken, want: "n1: tunnel closed: traffic to n2 is dropped, because no handshake has succeeded; allow UDP port 2384 "},
		"closed and down":       {config: closed, before: down, after: down, early: Broken, late: Broken},
		"in one direction":      {config: open, received: 148, early: Connecting, late: Clear, want: "tunnel blocked"},
		"on another port":       {config: open.Following(otherPort), early: Connecting, late: Clear, want: "allow UDP ports 2384 to 2393"},
		"down, never sealed":    {config: open, before: down, after: down, early: Clear, late: Clear},
		"an earlier release":    {config: open.Following(earlier), before: earlier, after: earlier, early: Clear, late: Clear, want: "warning: tunnel missing"},
		"it has no key":         {config: inClear().Following(keyless).Sealing(handshakes(key(3))), early: Connecting, late: Clear, want: "warning: tunnel missing"},
	} {
		for _, v := range []*View{&c.before, &c.after} {
			if v.Self == "" {
				*v = three(unchanged)
			}
		}
		var m Monitor
		start := time.Unix(1000, 0)
		m.Judge(c.config, c.before, nil, start)
		require.Equal(t, c.early, m.Judge(c.config, c.before, nil, start.Add(Patience)).Peers["n2"], name)
		late := m.Judge(c.config, c.after, map[string]Counter{key(2): {Received: c.received}, key(3): {Received: 32}}, start.Add(Patience+time.Second))
		require.Equal(t, c.late, late.Peers["n2"], name)
		require.NotContains(t, late.Peers, "n3", name)
		if c.want == "" {
			require.Empty(t, late.Findings, name)
			continue
		}
		require.Len(t, late.Findings, 1, name)
		f := late.Findings[0]
		f.Node = "n1"
		require.Contains(t, f.Line(), c.want, name)
		require.Equal(t, f.Name, finding.New(f.Topic(), "").Name, name)
	}
}

func TestARecreatedPeerIsStillSilent(t *testing.T) {
	var m Monitor
	start := time.Unix(1000, 0)
	m.Judge(sealed(), three(unchanged), map[string]Counter{key(2): {Received: 32}}, start)
	require.Equal(t, Broken, m.Judge(sealed(), three(unchanged), nil, start.Add(2*Patience)).Peers["n2"])
	require.NotContains(t, m.Judge(sealed(), three(unchanged), map[string]Counter{key(2): {Received: 1}}, start.Add(3*Patience)).Peers, "n2")
}

// Summaries takes a short cut, which has to agree with a look at every pair.
func TestSummariesAreTheWorstPairs(t *testing.T) {
	random := rand.New(rand.NewPCG(need.Seed(t), 0))
	phases, states := []Phase{Unsupported, Starting, Running, Running, Running, Disabled}, []State{VPN, Connecting, Clear, Broken}
	for range 2000 {
		reports := map[string]Report{}
		for n := range random.IntN(5) {
			r := Report{Phase: phases[random.IntN(len(phases))], Peers: map[string]State{}}
			for range random.IntN(3) {
				r.Peers[fmt.Sprint(random.IntN(5))] = states[random.IntN(len(states))]
			}
			reports[fmt.Sprint(n)] = r
		}
		want := map[string]State{}
		for a := range reports {
			want[a] = Unknown
			for b := range reports {
				if a != b {
					want[a] = worse(want[a], Between(reports, a, b))
				}
			}
		}
		require.Equal(t, want, Summaries(reports), "%+v", reports)
	}
}
