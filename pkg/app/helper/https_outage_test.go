//go:build full

package helper_test

import (
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// beginBoot starts the groups beside noded, as their units do, and waits for neither.
func (n *node) beginBoot() {
	n.restartEngine("")
	boot := n.Command("box", "group", "compose", "boot")
	require.NoError(n.t, n.Start(boot))
	n.t.Cleanup(func() {
		_ = boot.Process.Kill() // it may have ended
		_ = boot.Wait()
	})
	n.StartUnit("noded")
}

// The first node has the store, the site and a proxy. The second has only a proxy, and a service that has to wait for its secret.
func TestASiteNeedsOnlyItsOwnNode(t *testing.T) {
	t.Parallel()
	const port = "box port shop-web-1 8080"
	w := newInternet(t, 2)
	first, second := w.proxies[0], w.proxies[1]
	w.says("printf key | nodectl secret set api-key --all")
	w.says(w.write("shop", "s1", `https: "shop.test:8080"`) + " --node " + first.Name)
	w.WriteFile("/waiting/compose.yaml", `
x-corebox: {settle: 0s}
services:
  mail: {image: 127.0.0.1:5000/app:1, command: sleep 9999, secrets: [api-key], `+on(second.Name)+`}
secrets: {api-key: {external: true}}`)
	w.says("cd waiting; appctl deploy")
	before := first.sh(port)
	isServed := func() {
		t.Helper()
		for _, proxy := range w.proxies {
			clustertest.Eventually(t, func() error {
				_, _, err := post(w.browser(proxy, true), "shop.test")
				return err
			})
		}
		w.serves("shop.test", "s1")
		require.Equal(t, before, first.sh(port))
	}
	isServed()

	t.Log("the store is full")
	store := pb.NewMaintenanceClient(first.Store().ActiveConnection())
	status, err := store.Status(t.Context(), &pb.StatusRequest{})
	require.NoError(t, err)
	_, err = store.Alarm(t.Context(), &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: status.Header.MemberId, Alarm: pb.AlarmType_NOSPACE})
	require.NoError(t, err)
	first.sh("box restart -t 0 shop-web-1")
	isServed()
	first.sh("kvctl alarm disarm")

	t.Log("the store is down")
	first.StopUnit("kvd", syscall.SIGKILL)
	first.sh("box restart -t 0 shop-web-1")
	isServed()

	t.Log("both nodes boot without it")
	second.StopUnit("noded", syscall.SIGTERM)
	require.NoError(t, os.RemoveAll(second.Root.Path(local.SecretsDir)))
	first.beginBoot()
	second.beginBoot()
	isServed()
	second.await("lacks the secret api-key", "nodectl problems 2>&1")

	t.Log("once the store is back, a drain withdraws the site again")
	first.StartUnit("kvd")
	second.await("waiting: running", "appctl status -p waiting")
	w.says("nodectl drain " + first.Name)
	for _, proxy := range w.proxies {
		w.await(" 503", "curl -ski --resolve shop.test:443:"+proxy.Address.String()+" https://shop.test")
	}
}
