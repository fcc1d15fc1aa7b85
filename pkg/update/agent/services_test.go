package agent

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/update/bootdisk"
)

const updateHold = "var/lib/corebox/cluster/drain-update.json"

// A rollback to 0.2.0 leaves the hold, and that version drops it from the record.
func TestServicesStayWithdrawnOnlyDuringAnUpdate(t *testing.T) {
	w := newWorld(t)
	n := w.node("a", "")
	n.write("var/lib/corebox/cluster/state.json", "{}", 0o644)
	n.write(updateHold, `{"ids":["web"]}`, 0o644)
	n.boot("1")
	await(t, "absent", n.read(updateHold))

	n.write(updateHold, `{"ids":["web"]}`, 0o644) // as a running noded would have made the updater do
	w.publish("2")
	n.rebootsInto("2")
	n.await("^trial")
	await(t, "web", n.read(updateHold))
	n.onDisk((*bootdisk.Disk).Bless)
	await(t, "absent", n.read(updateHold))
}
