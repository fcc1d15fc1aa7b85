package state

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/entrance"
)

func TestTheOutcomeNamesTheFilesOfOtherWriters(t *testing.T) {
	const promise = "no acknowledged write is lost"
	report := FilesOf([]string{"/srv/in/report"})
	outcome := Transaction{WayBack: WayBack{Kept: report, Leftovers: []string{"/srv/in.rejected"}}}.Outcome()
	for _, want := range []string{promise, `"/srv/in/report" has stayed`, `is in "/srv/in.rejected"`} {
		require.Contains(t, outcome, want)
	}
	for _, way := range []WayBack{{Mixed: report}, {Unknown: report}} {
		outcome := Transaction{WayBack: way}.Outcome()
		require.Contains(t, outcome, "/srv/in/report")
		require.NotContains(t, outcome, promise)
	}
}

func TestTheOutcomeNamesTheFirstPeers(t *testing.T) {
	peers := []entrance.Peer{{Service: "mail", Address: netip.MustParseAddrPort("[2001:db8::1]:993")}}
	for port := range uint16(6) {
		peers = append(peers, entrance.Peer{Service: "web", Address: netip.AddrPortFrom(netip.MustParseAddr("192.0.2.1"), port+1)})
	}
	const want = "service mail has connected to [2001:db8::1]:993, service web has connected to 192.0.2.1:1, to 192.0.2.1:2, to 192.0.2.1:3, to 192.0.2.1:4 and to 2 more servers"
	require.Equal(t, want, describePeers(peers))
}
