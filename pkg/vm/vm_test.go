package vm

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPassKeys(t *testing.T) {
	for _, c := range []struct {
		typed, passed string
		err           error
	}{
		{"ls\r\x03", "ls\r\x03", nil},
		{"a\x01xb", "a", ErrStop},
		{"\x01d", "", ErrDetach},
		{"\x01\x01x", "\x01x", nil},
		{"\x01e", "\x01e", nil},
	} {
		var passed strings.Builder
		if err := passKeys(&passed, strings.NewReader(c.typed)); !errors.Is(err, c.err) || passed.String() != c.passed {
			t.Errorf("%q: passed %q, %v", c.typed, &passed, err)
		}
	}
}

func TestConsoleRepeatsThePrompt(t *testing.T) {
	var screen strings.Builder
	c := &Console{out: &screen}
	require.NoError(t, c.show([]byte("boot\r\ncore")))
	require.NoError(t, c.show([]byte("$ ")))
	_, err := c.Write([]byte("tour\n"))
	if want := "boot\r\ncore$ \r\ntour\r\ncore$ "; err != nil || screen.String() != want {
		t.Errorf("got %q, %v; want %q", &screen, err, want)
	}
}

func TestServe(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("www", 0o700))
	require.NoError(t, os.WriteFile("www/file", []byte("public"), 0o600))
	require.NoError(t, os.WriteFile("key", []byte("private"), 0o600))
	require.NoError(t, os.Symlink("../key", "www/link"))
	guest, host := net.Pipe()
	served := make(chan error)
	go func() { served <- serve(host, "www") }()
	responses := bufio.NewReader(guest)
	for _, path := range []string{"/link", "/../key", "/file"} {
		_, err := io.WriteString(guest, "GET "+path+" HTTP/1.1\r\nHost: host\r\n\r\n")
		require.NoError(t, err)
		response, err := http.ReadResponse(responses, nil)
		require.NoError(t, err)
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		if (path == "/file") != (response.StatusCode == http.StatusOK) || path == "/file" && string(body) != "public" {
			t.Errorf("%s: %s %q", path, response.Status, body)
		}
	}
	require.NoError(t, guest.Close())
	require.NoError(t, <-served)
}

func TestChoosePortsAvoidsBusyOnes(t *testing.T) {
	busy, err := net.Listen("tcp4", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = busy.Close() }()
	taken := busy.Addr().(*net.TCPAddr).Port
	ports, err := choosePorts(1, []int{taken, 2222, 8080})
	require.NoError(t, err)
	seen := map[int]bool{taken: true, 0: true}
	for _, guest := range []int{22, 80, 2379, taken, 2222, 8080} {
		if seen[ports[guest]] {
			t.Fatalf("port %d of the guest has no port of its own: %v", guest, ports)
		}
		seen[ports[guest]] = true
	}
}

func TestOneCommandAtATime(t *testing.T) {
	s := &Set{Dir: t.TempDir(), Progress: io.Discard}
	require.NoError(t, writeJSON(filepath.Join(s.Dir, settingsFile), Settings{Nodes: 1}))
	lock, err := s.lock()
	require.NoError(t, err)
	if err := s.Destroy(t.Context()); err == nil || !strings.Contains(err.Error(), "another 'corebox vm' command") {
		t.Errorf("destroy under a lock: %v", err)
	}
	require.NoError(t, lock.Close())
	require.NoError(t, s.Destroy(t.Context()))
}
