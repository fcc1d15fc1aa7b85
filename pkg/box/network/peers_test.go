package network

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/entrance"
)

// visit has web talk to a new server for a moment.
func (s *shopfront) visit(host string, port uint16) netip.AddrPort {
	address := netip.AddrPortFrom(netip.MustParseAddr(host), port)
	server, err := net.Listen("tcp", address.String())
	require.NoError(s, err)
	go echoAll(server, nil)
	s.within(func() {
		conn, err := net.DialTimeout("tcp", address.String(), time.Minute)
		require.NoError(s, err)
		require.NoError(s, talk(conn))
		require.NoError(s, conn.Close())
	})
	require.NoError(s, server.Close())
	return address
}

func (s *shopfront) databases() (all []string) {
	for _, use := range s.Connections("shop").Databases {
		require.WithinDuration(s, time.Now(), use.Last, time.Minute)
		all = append(all, fmt.Sprint(use.Container, " ", use.Address))
	}
	return all
}

// restartEngine forgets what was only in memory.
func (s *shopfront) restartEngine() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.peers = newPeers()
	for _, m := range s.members {
		m.entrance.State, m.watch = unknownEntrance, watchesNothing
	}
	s.tidyEntrances()
}

func TestAnOutsideDatabaseIsKnownAfterItsConnectionAndItsClientHaveEnded(t *testing.T) {
	for _, w := range ways() {
		s := newShopfront(t)
		s.visit(w.sibling, 5432)
		s.visit(w.stranger, 443)
		s.within(func() {
			_, err := net.Dial("tcp", net.JoinHostPort(w.stranger, "3306"))
			require.ErrorIs(t, err, unix.ECONNREFUSED)
		})
		visitor, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(w.stranger), Port: 27017}}).Dial("tcp", net.JoinHostPort(w.web, "80"))
		require.NoError(t, err)
		require.NoError(t, talk(visitor))
		require.NoError(t, visitor.Close())
		require.Empty(t, s.databases(), "its own database, a web server, a refusal, and a visitor with such a port")

		want := []string{"web " + s.visit(w.stranger, 5432).String()}
		require.Equal(t, want, s.databases())
		s.restartEngine()
		require.Equal(t, want, s.databases())
		require.NoError(t, s.End("web"))
		s.restartEngine()
		require.Equal(t, want, s.databases())
		require.Empty(t, s.Connections("blog"))
	}
}

func TestADatabaseOfTheApplicationStaysItsOwnAfterItsExit(t *testing.T) {
	s, w := newShopfront(t), ways()[0]
	s.leases = []lease{{"net", netip.MustParseAddr(w.sibling), "shop/db/1"}}
	s.members["db"].published = []*published{{forward: forward{host: netip.MustParseAddrPort("0.0.0.0:5433")}}}
	s.visit(w.sibling, 5432)
	s.visit(w.stranger, 5433) // which is an address of the test's host
	require.Empty(t, s.databases())
	s.noteLastConnections(s.members["db"])
	delete(s.members, "db")
	require.Empty(t, s.databases())
}

func TestTheContactsOfAClosedApplication(t *testing.T) {
	for _, w := range ways() {
		s := newShopfront(t)
		s.visit(w.stranger, 25)
		s.set(entrance.Draining)
		s.visit(w.stranger, 587)
		s.set(entrance.Closed)
		s.visit(w.sibling, 8080)
		s.visit(w.stranger, 53)
		s.connect(entrance.Dialer(0), w.stranger, w.web)
		require.Empty(t, s.Connections("shop").WhileClosed)

		first := entrance.Contacts{Peers: []entrance.Peer{{Service: "web", Address: s.visit(w.stranger, 443)}}}
		require.Equal(t, first, s.Connections("shop").WhileClosed)
		s.set(entrance.Open)
		require.Equal(t, first, s.Connections("shop").WhileClosed)

		s.set(entrance.Draining)
		s.set(entrance.Closed)
		second := entrance.Contacts{Peers: []entrance.Peer{{Service: "web", Address: s.visit(w.stranger, 15432)}}}
		require.NoError(t, s.End("web"))
		require.Equal(t, second, s.Connections("shop").WhileClosed, "only of this upgrade, and of a container that is gone")

		s.restartEngine()
		second.IsIncomplete = true
		require.Equal(t, second, s.Connections("shop").WhileClosed)
	}
}

func TestContactsAreIncompleteIfAContainerFlushesItsRules(t *testing.T) {
	s := newShopfront(t)
	s.set(entrance.Draining)
	s.set(entrance.Closed)
	conn, err := nftables.New(nftables.WithNetNSFd(s.inside))
	require.NoError(t, err)
	conn.FlushRuleset()
	require.NoError(t, conn.Flush())
	require.True(t, s.Connections("shop").WhileClosed.IsIncomplete)
}

func TestContactsOutlastAFileThatCannotBeWritten(t *testing.T) {
	s := newShopfront(t)
	require.NoError(t, os.MkdirAll(s.local.Path(connectionsFile, "in the way"), 0o755))
	s.set(entrance.Draining)
	s.set(entrance.Closed)
	server := s.visit(ways()[0].stranger, 443)
	require.NoError(t, s.End("web"))
	require.Equal(t, entrance.Contacts{Peers: []entrance.Peer{{Service: "web", Address: server}}}, s.Connections("shop").WhileClosed)
}

// The container has no other rules, as on the default bridge.
func TestAnOwnConnectionLastsIfItsServerSpeaksFirstAfterTheClosing(t *testing.T) {
	s, w := newShopfront(t), ways()[0]
	server, err := net.Listen("tcp", net.JoinHostPort(w.stranger, "80"))
	require.NoError(t, err)
	defer func() { require.NoError(t, server.Close()) }()
	accepted := make(chan net.Conn, 1)
	go echoAll(server, accepted)
	var own net.Conn
	s.within(func() { own = s.connect(&net.Dialer{}, w.web, w.stranger) })
	time.Sleep(250 * time.Millisecond) // for a delayed ACK, which would be the first packet
	feed := <-accepted
	for _, state := range []entrance.State{entrance.Draining, entrance.Closed} {
		s.set(state)
		_, err = io.WriteString(feed, "x")
		require.NoError(t, err)
		_, err = own.Read(make([]byte, 1))
		require.NoError(t, err)
	}
	feeder := entrance.Peer{Service: "web", Address: netip.MustParseAddrPort(server.Addr().String())}
	require.Equal(t, []entrance.Peer{feeder}, s.Connections("shop").WhileClosed.Peers, "what it has delivered goes away with the data")
}
