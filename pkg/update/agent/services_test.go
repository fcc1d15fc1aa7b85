package agent

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/update/bootdisk"
)

const updateHold = "var/lib/corebox/cluster/drain-update.json"

func TestServicesReturnAfterAForgottenDrain(t *testing.T) {
	w := newWorld(t)
	n := w.node("a", "")
	n.write("var/lib/corebox/cluster/state.json", "{}", 0o644)
	n.write(updateHold, `{"ids":["web"]}`, 0o644)
	n.boot("1")
	await(t, "absent", n.read(updateHold))
}

func TestServicesAreWithdrawnBeforeTheReboot(t *testing.T) {
	w := newWorld(t)
	n := w.node("a", "")
	n.joinCluster()
	w.publish("2")
	n.rebootsInto("2")
	n.await("^trial")
	if hold := n.read(updateHold)(); hold != `{"ids":["web"]}` {
		t.Fatalf("while the new version is on trial, the hold is %s", hold)
	}
	n.onDisk((*bootdisk.Disk).Bless)
	await(t, "absent", n.read(updateHold))
}
