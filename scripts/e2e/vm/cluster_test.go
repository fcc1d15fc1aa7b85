//go:build full

package vm_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/model/token"
	"github.com/corebox-os/corebox/scripts/vm"
)

const awaitHealthyVoter = "timeout 600 sh -c 'until nodectl nodes 2>&1 | grep -q \" healthy *voter\"; do sleep 2; done'"

// TestClusterUnits starts a cluster from a first-boot config under the real units, with their users
// and sandboxes. Its steps build on each other. pkg/testbed/clustertest has the tests with several nodes.
func TestClusterUnits(t *testing.T) {
	t.Parallel()
	ticket, err := token.Founding([]string{"10.0.2.15"}, 1, time.Now().Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	config := butaneHeader + `storage:
  files:
    - {path: /etc/own, contents: {inline: own}}
    - {path: /etc/corebox/cluster.conf, mode: 0600, contents: {inline: TOKEN=` + ticket.String() + "}}\n"
	n := boot(t, vm.Config{Secrets: map[string]string{"corebox.config": config}})
	n.prints(awaitHealthyVoter, "", settled, "")
	step := func(name string, check func(*node)) {
		if !t.Run(name, func(t *testing.T) { check(n.in(t)) }) {
			t.Log(n.try("journalctl -u noded -u kvd -u boxd --no-pager | tail -60"))
		}
	}
	step("discovery", (*node).discovery)
	step("access", (*node).clusterAccess)
	n.powerCycle()
	step("reboot", func(n *node) {
		n.prints(awaitHealthyVoter, "", "kvctl get /app/key --print-value-only", "kept")
		n.findsContainer()
	})
	step("groups", (*node).groups)
	step("leave", (*node).leaveAndFound)
}

// clusterAccess checks who may use the store and its keys. It leaves /app/key and the label role=web.
func (n *node) clusterAccess() {
	const denied = " 2>&1 | grep -o -m1 'permission denied'"
	n.prints("kvctl put /app/key kept", "OK",
		"curl -s http://127.0.0.1:2379/v2/keys/app/key | jq -r .node.value", "kept",
		"kvctl put /corebox/cluster/groups/x y"+denied, "permission denied",
		"nodectl ticket"+denied, "permission denied",
		"sudo nodectl label corebox role=web && sudo kvctl snapshot save /var/store.db > /dev/null 2>&1", "",
		"cd /var/lib/corebox/cluster; stat -c '%n %a %G' *.pem node.key",
		"engine.pem 640 docker\nkvd.pem 640 kvd\nnode.pem 600 root\noperator.pem 600 root\nsigner.pem 600 root\nnode.key 600 root",
		"sudo updatectl lock > /dev/null && kvctl get /corebox/update/lock --print-value-only | jq '.holders | length'; sudo updatectl unlock > /dev/null", "1",
		"sudo nodectl credentials alice > /dev/null && cd alice && . ./env && docker ps --format '{{.Names}}' && nodectl nodes -o json | jq -r '.[0] | .labels.role, .status.update'",
		"web\nweb\nunconfigured")
	anonymous, err := strconv.Atoi(n.run("awk '/^RssAnon/ {print $2}' /proc/$(pidof noded)/status"))
	n.t.Logf("noded: %d KiB anonymous", anonymous)
	if err != nil || anonymous > 15<<10 {
		n.t.Errorf("noded has %d KiB of anonymous memory, want at most 15 MiB: %v", anonymous, err)
	}
}

func (n *node) leaveAndFound() {
	n.prints("sudo nodectl leave --force 2> /dev/null; kvctl put /corebox/alone again", "OK",
		"sudo systemctl start noded; timeout 300 sh -c 'until [ $(sudo systemctl is-active noded) = inactive ]; do sleep 1; done'", "",
		"sudo nodectl init --subnet 10.0.2.0/24 --name second", "second is in the cluster, at 10.0.2.15",
		"kvctl get /corebox/alone --print-value-only", "again", "sudo nodectl health > /dev/null", "", settled, "")
}
