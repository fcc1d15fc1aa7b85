//go:build full

package vm_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/token"
	"github.com/corebox-os/corebox/scripts/vm"
)

// TestClusterUnits starts a cluster from a first-boot config under the real units, with their
// users and sandboxes. pkg/cluster/clustertest has the tests with several nodes.
func TestClusterUnits(t *testing.T) {
	t.Parallel()
	ticket, err := token.Founding([]string{"10.0.2.15"}, 1, time.Now().Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	config := butaneHeader + "storage: {files: [{path: /etc/corebox/cluster.conf, mode: 0600, contents: {inline: TOKEN=" + ticket.String() + "}}]}\n"
	n := boot(t, vm.Config{Secrets: map[string]string{"corebox.config": config}})
	const (
		healthy = "timeout 600 sh -c 'until nodectl nodes 2>&1 | grep -q \" healthy *voter\"; do sleep 2; done'"
		denied  = " 2>&1 | grep -o -m1 'permission denied'"
	)
	n.prints(healthy, "", settled, "",
		"kvctl put /app/key kept", "OK",
		"curl -s http://127.0.0.1:2379/v2/keys/app/key | jq -r .node.value", "kept",
		"kvctl put /corebox/cluster/groups/x y"+denied, "permission denied",
		"nodectl ticket"+denied, "permission denied",
		"sudo nodectl label corebox role=web && sudo kvctl snapshot save /var/store.db > /dev/null 2>&1", "",
		"cd /var/lib/corebox/cluster; stat -c '%n %a %G' *.pem node.key",
		"engine.pem 640 docker\nkvd.pem 640 kvd\nnode.pem 600 root\noperator.pem 600 root\nsigner.pem 600 root\nnode.key 600 root",
		"sudo updatectl lock > /dev/null && kvctl get /corebox/update/lock --print-value-only | jq '.holders | length'; sudo updatectl unlock > /dev/null", "1",
		"sudo nodectl credentials alice > /dev/null && cd alice && . ./env && docker ps -q && nodectl nodes -o json | jq -r '.[0] | .labels.role, .status.update'", "web\nunconfigured")
	anonymous, err := strconv.Atoi(n.run("awk '/^RssAnon/ {print $2}' /proc/$(pidof noded)/status"))
	if t.Logf("noded: %d KiB anonymous", anonymous); err != nil || anonymous > 15<<10 {
		t.Errorf("noded has %d KiB of anonymous memory, want at most 15 MiB: %v", anonymous, err)
	}

	n.powerCycle()
	n.prints(healthy, "", "kvctl get /app/key --print-value-only", "kept",
		"sudo nodectl leave --force 2> /dev/null; kvctl put /corebox/alone again", "OK",
		"sudo systemctl start noded; timeout 300 sh -c 'until [ $(sudo systemctl is-active noded) = inactive ]; do sleep 1; done'", "",
		"sudo nodectl init --subnet 10.0.2.0/24 --name second", "second is in the cluster, at 10.0.2.15",
		"kvctl get /corebox/alone --print-value-only", "again", "sudo nodectl health > /dev/null", "", settled, "")
	if t.Failed() {
		t.Log(n.run("journalctl -u noded -u kvd --no-pager | tail -60"))
	}
}
