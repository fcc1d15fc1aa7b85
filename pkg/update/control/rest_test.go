package control

import (
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyARequestThatNoDaemonHasReadIsRepeated(t *testing.T) {
	drop := func(conn net.Conn) { _, _ = conn.Read(make([]byte, 1)) } // the rest stays unread
	crash := func(conn net.Conn) { _, _ = conn.Read(make([]byte, 4096)) }
	respond := func(conn net.Conn) {
		crash(conn)
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}")
	}
	for name, c := range map[string]struct {
		connections []func(net.Conn)
		want        error
	}{
		"a rest has just begun":   {[]func(net.Conn){drop, respond}, nil},
		"the daemon cannot start": {[]func(net.Conn){drop, drop, respond}, ErrNotRunning},
		"it dies of the command":  {[]func(net.Conn){crash, respond}, io.EOF},
	} {
		t.Run(name, func(t *testing.T) {
			dir, err := os.MkdirTemp("", "node") // short enough for a socket
			require.NoError(t, err)
			defer func() { _ = os.RemoveAll(dir) }()
			listener, err := net.Listen("unix", dir+"/socket")
			require.NoError(t, err)
			defer func() { _ = listener.Close() }()
			go func() {
				for _, serve := range c.connections {
					conn, err := listener.Accept()
					if err != nil {
						return
					}
					serve(conn)
					_ = conn.Close()
				}
			}()
			_, err = Client{Socket: dir + "/socket"}.Do(t.Context(), Command{Verb: "rollback"})
			require.ErrorIs(t, err, c.want)
		})
	}
}

func TestAnOverdueRestCausesARequest(t *testing.T) {
	c := Client{Socket: t.TempDir() + "/socket"}
	require.NoError(t, os.WriteFile(c.Socket+RestSuffix, []byte("{}"), 0o644))
	for age, want := range map[time.Duration]error{LongestRest: nil, time.Hour: ErrNotRunning, -time.Hour: ErrNotRunning} {
		require.NoError(t, os.Chtimes(c.Socket+RestSuffix, time.Time{}, time.Now().Add(-age)))
		_, err := c.Peek(t.Context())
		require.ErrorIs(t, err, want, age)
	}
}
