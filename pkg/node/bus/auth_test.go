package bus

import (
	"bufio"
	"io"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// converse authenticates user 1000, who sends a text and no more.
func converse(t *testing.T, sent string) (p *peer, replies string, result error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	require.NoError(t, err)
	server, client := os.NewFile(uintptr(pair[0]), "server"), os.NewFile(uintptr(pair[1]), "client")
	conn, err := net.FileConn(server)
	require.NoError(t, err)
	require.NoError(t, server.Close())
	p = &peer{conn: conn.(*net.UnixConn), cred: &unix.Ucred{Uid: 1000}, in: bufio.NewReader(strings.NewReader(sent))}
	result = p.authenticate("id")
	require.NoError(t, conn.Close())
	text, err := io.ReadAll(client)
	require.NoError(t, err)
	require.NoError(t, client.Close())
	return p, string(text), result
}

func TestAClientIsOnlyWhoTheKernelSays(t *testing.T) {
	const self, root = "31303030", "30"
	const ok, rejected = "OK id", "REJECTED EXTERNAL"
	for _, c := range []struct {
		commands, replies string // BEGIN follows, which gets an ERROR unless it is accepted
		accepted          bool
	}{
		{"AUTH EXTERNAL " + self, ok, true},
		{"AUTH EXTERNAL,DATA", "DATA," + ok, true},
		{"AUTH EXTERNAL,DATA " + self, "DATA," + ok, true},
		{"AUTH EXTERNAL " + self + ",NEGOTIATE_UNIX_FD", ok + ",AGREE_UNIX_FD", true},
		{"AUTH EXTERNAL " + self + ",UNKNOWN", ok + ",ERROR", true},
		{"AUTH EXTERNAL " + root, rejected, false},
		{"AUTH EXTERNAL,DATA " + root + ",DATA", "DATA," + rejected + "," + rejected, false},
		{"AUTH EXTERNAL", "DATA", false},
		{"AUTH ANONYMOUS", rejected, false},
		{"DATA", rejected, false},
		{"NEGOTIATE_UNIX_FD", "ERROR", false},
		{"AUTH EXTERNAL " + self + ",DATA", ok + "," + rejected, false},
		{"AUTH EXTERNAL " + self + ",CANCEL", ok + "," + rejected, false},
		{"AUTH EXTERNAL " + self + ",ERROR", ok + "," + rejected, false},
	} {
		p, replies, err := converse(t, "\x00"+strings.ReplaceAll(c.commands+",BEGIN,", ",", "\r\n"))
		if !c.accepted {
			c.replies += ",ERROR"
		}
		require.Equal(t, c.replies+",", strings.ReplaceAll(replies, "\r\n", ","), c.commands)
		require.Equal(t, c.accepted, err == nil, c.commands)
		require.Equal(t, strings.Contains(c.replies, "AGREE"), p.passesFiles, c.commands)
	}
}

func TestAuthenticationIsBounded(t *testing.T) {
	for _, sent := range []string{"AUTH\r\n", "\x00" + strings.Repeat("A", 1<<16), "\x00" + strings.Repeat("AUTH\r\n", maxAuthLines)} {
		_, _, err := converse(t, sent)
		require.ErrorIs(t, err, errProtocol)
	}
}
