//go:build full

package firewall_test

import (
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func clusterTargets() (all []string) {
	for _, port := range []int{2376, 2379, 2380, 2381, 2382} {
		all = append(all, fmt.Sprint("tcp 10.77.0.1:", port), fmt.Sprint("tcp [fd77::1]:", port))
	}
	return all
}

// connectsAtOnce waits less than TCP's first retransmission.
func (h host) connectsAtOnce(address string) {
	h.t.Helper()
	require.NoError(h.t, h.Do(func() error {
		conn, err := net.DialTimeout("tcp", address, 900*time.Millisecond)
		if err != nil {
			return err
		}
		return conn.Close()
	}))
}

func TestPortsOfALoneNode(t *testing.T) {
	t.Parallel()
	lone, second, stranger := threeHosts(t)
	lone.PowerOn()
	lone.load("allow tcp 22")
	lone.MustRun("nodectl", "init", "--subnet", clustertest.Subnet)
	lone.sh("nodectl context issue --user ann --host laptop")
	closes := func() {
		t.Helper()
		lone.await("nodectl firewall", "until a token or direct credentials need it")
		stranger.isDroppedBy(lone, clusterTargets()...)
	}
	opens := func(command string) {
		t.Helper()
		lone.sh(command)
		stranger.connectsAtOnce("10.77.0.1:2381")
		stranger.connectsAtOnce("[fd77::1]:2382")
	}
	closes()

	opens("nodectl ticket")
	lone.sh("nodectl ticket --revoke " + strings.Fields(lone.sh("nodectl ticket --list | tail -n 1"))[0])
	closes()
	opens("nodectl ticket --ttl 8s")
	closes()
	opens("nodectl credentials ci --group shop --dir ci")
	lone.sh("nodectl credentials --revoke ci")
	closes()
	opens("nodectl credentials --route direct ann")

	// The record of a context of an earlier release has no route.
	access := lone.Root.Access(local.OperatorFile)
	access.DialContext = lone.Dial
	require.NoError(t, access.Use(t.Context(), func(store *clientv3.Client) error {
		reply, err := store.Get(t.Context(), layout.Credentials, clientv3.WithPrefix())
		require.NoError(t, err)
		record := reply.Kvs[0]
		_, err = store.Put(t.Context(), string(record.Key), strings.Replace(string(record.Value), `,"route":"direct"`, "", 1))
		return err
	}))
	lone.await("nodectl problems", "a context of ann from an earlier release")
	stranger.connectsAtOnce("10.77.0.1:2382")
	lone.sh(regexp.MustCompile(`nodectl credentials --route ssh \w+`).FindString(lone.sh("nodectl problems || true")))
	closes()
	lone.await("nodectl problems | grep -c 'earlier release'", "0")

	lone.load("allow tcp 22\nallow cluster from 10.77.0.2")
	second.connectsAtOnce("10.77.0.1:2381")
	stranger.isDroppedBy(lone, clusterTargets()...)
	lone.load("allow tcp 22")
	closes()

	// A boot is closed before noded runs.
	lone.PowerOff()
	lone.sh("nft flush ruleset; rm -r run/corebox/firewall; nodectl firewall load")
	stranger.isDroppedBy(lone, clusterTargets()...)
	lone.PowerOn()
	lone.MustRun("nodectl", "firewall", "load")
	lone.await("nodectl nodes", "healthy")

	// A node that was removed while it was off learns that.
	second.PowerOn()
	second.MustRun("nodectl", "join", lone.sh("nodectl ticket --watcher"))
	lone.await("nodectl nodes | grep -c healthy", "2 <nil>")
	stranger.connectsAtOnce("10.77.0.1:2381")
	second.PowerOff()
	lone.await("nodectl remove n2 --yes", "<nil>")
	closes()
	second.PowerOn()
	second.await("nodectl cluster", "state expelled")
}
