package agent

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/control"
)

func TestRejectionOutlivesARollback(t *testing.T) {
	w := newWorld(t)
	w.publish("2")
	n := w.node("a", "")
	n.rebootsInto("2")
	n.failsGate("no network", "1")
	w.publish("3")
	n.updatesTo("3")
	n.do(control.Command{Verb: "rollback", Reboot: "now"}, "")
	n.updatesTo("1")
	w.sign(func() error { return w.repo.Withdraw("3", "leaks") })
	n.await("^idle: 2 was rejected")
}

func TestNoRebootThatMissesTheUpdate(t *testing.T) {
	need.Programs(t, "mcopy")
	w := newWorld(t)
	w.publish("2")
	n := w.node("a", "REBOOT_STRATEGY=off")
	n.await("^waiting: 2 starts at the next reboot")
	n.stop()
	write := exec.Command("mcopy", "-o", "-i", n.dir+"/disk@@1M", "-", "::/loader/loader.conf")
	write.Stdin = strings.NewReader("default corebox_1*\n")
	require.NoError(t, write.Run())
	n.configure("")
	n.boot("1")
	n.await("^waiting.*error: cannot reboot into 2: the bootloader would start 1")
	if len(n.reboots) > 0 {
		t.Error("the node reboots into the version that it runs")
	}
}
