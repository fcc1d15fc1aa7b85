//go:build full

package clustertest_test

import (
	"bytes"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func TestVoterOfTwoNodesIsRepairedInPlace(t *testing.T) {
	t.Parallel()
	n1 := clustertest.Start(t, 2).Nodes[0]
	put(t, n1, "/account", "balance=1000")
	n1.MustRun("kvctl", "defrag") // the file now has the value
	members, pid := n1.MustRun("kvctl", "member", "list"), n1.Pid("kvd")

	path := n1.Root.Path("/var/lib/kvd/db")
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(t, err)
	for at := range data { // a commit may have copied its page
		if bytes.HasPrefix(data[at:], []byte("balance=1000")) {
			_, err = file.WriteAt([]byte("balance=9"), int64(at))
			require.NoError(t, err)
		}
	}
	require.NoError(t, file.Close())

	clustertest.Eventually(t, func() error {
		_, err := n1.Run("kvctl", "endpoint", "hashkv")
		return err
	})
	require.FileExists(t, path+".damaged")
	await(t, n1, "balance=1000", "kvctl", "get", "/account")
	await(t, n1, "OK", "kvctl", "put", "/after", "1")
	await(t, n1, "n1 10.77.0.1 healthy voter", "nodectl", "nodes")
	require.Equal(t, members, n1.MustRun("kvctl", "member", "list"))
	require.Equal(t, pid, n1.Pid("kvd"))
}
