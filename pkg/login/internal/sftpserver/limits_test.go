package sftpserver

import (
	"crypto/rand"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/login/sshconfig/sftpoptions"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

const serveVariable = "COREBOX_TEST_SERVE_SFTP"

func TestMain(m *testing.M) {
	if os.Getenv(serveVariable) == "" {
		os.Exit(m.Run())
	}
	if (Session{Options: sftpoptions.Options{Umask: -1}, In: os.Stdin, Out: os.Stdout, Err: os.Stderr}).Serve() != nil {
		os.Exit(1)
	}
}

func TestOpenSSHTakesLargeRequests(t *testing.T) {
	need.Programs(t, "sftp")
	self, err := os.Executable()
	require.NoError(t, err)
	dir, data := t.TempDir(), make([]byte, 3*maxData+7)
	_, _ = rand.Read(data) // which never fails
	require.NoError(t, os.WriteFile(filepath.Join(dir, "first"), data, 0o600))

	client := exec.Command("sftp", "-vvv", "-b", "-", "-D", self)
	client.Dir, client.Env = dir, append(os.Environ(), serveVariable+"=1")
	client.Stdin = strings.NewReader("put first second\nget second third\n")
	log, err := client.CombinedOutput()
	require.NoError(t, err, "%s", log)

	require.Contains(t, string(log), "Request range 0 -> 261119")
	require.NotContains(t, string(log), "Short data block, re-requesting 32768")
	copied, err := os.ReadFile(filepath.Join(dir, "third"))
	require.NoError(t, err)
	require.Equal(t, data, copied)
}
