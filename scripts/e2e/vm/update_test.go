package vm_test

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/update/lab"
)

// TestUpdate is the first half of `make demo-update`, with an updater that rests and that only its timer starts. TestARM64 has all of it.
func TestUpdate(t *testing.T) {
	need.Build(t)
	t.Parallel()
	l := lab.New(t, "../../..")
	n := l.DemoNode()
	n.Run("mkdir -p /etc/corebox/update.conf.d; echo CHECK_INTERVAL=1h >/etc/corebox/update.conf.d/90-rarely.conf")
	n.Await("systemctl show -P ActiveState updated", "^inactive$")
	l.Promote("1.1.0")
	// The next check becomes due, and the timer takes seconds instead of minutes.
	n.Run(`date -s @$(($(date +%s) + 7200))
		mkdir /run/systemd/system/updated.timer.d
		printf '[Timer]\nOnUnitInactiveSec=20\n' >/run/systemd/system/updated.timer.d/soon.conf
		systemctl daemon-reload`)
	l.DemoUpdate(n)
	n.Want("systemctl --failed --no-legend --plain", "^$")
	n.Want("become -u core sh -c 'updatectl channel; updatectl pin; ! updatectl lock'", "^stable(\nupdatectl: permission denied.*){2}")
}
