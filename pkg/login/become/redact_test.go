package become

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/token"
)

func TestJoinTokensAreNotLogged(t *testing.T) {
	t.Chdir(t.TempDir()) // Serve changes the directory
	secret, err := token.Founding([]string{"10.0.0.1"}, 1, time.Now())
	require.NoError(t, err)
	socket := filepath.Join(t.TempDir(), "s")
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket, Net: "unix"})
	require.NoError(t, err)
	defer func() { require.NoError(t, listener.Close()) }()
	client, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: socket, Net: "unix"})
	require.NoError(t, err)
	conn, err := listener.AcceptUnix()
	require.NoError(t, err)
	defer func() { require.NoError(t, errors.Join(client.Close(), conn.Close())) }()

	var logged bytes.Buffer
	server := Server{Group: "wheel", Log: logrus.New(), Root: fstest.MapFS{
		"etc/passwd": {Data: fmt.Appendf(nil, "core:x:%d:%d::/:/bin/sh\n", os.Getuid(), os.Getgid())},
		"etc/group":  {Data: []byte("wheel:x:10:core\n")},
	}}
	server.Log.Out = &logged
	command := []string{"no-such-program", secret.String(), "echo TOKEN=" + secret.String() + " >file"}
	require.NoError(t, send(client, Request{User: "core", Command: command}, [3]*os.File{os.Stdin, os.Stdout, os.Stderr}))
	require.NoError(t, server.Serve(conn))
	if want := "[no-such-program cbx1.REDACTED echo TOKEN=cbx1.REDACTED >file]"; !strings.Contains(logged.String(), want) {
		t.Errorf("logged %s, want %s", &logged, want)
	}
}
