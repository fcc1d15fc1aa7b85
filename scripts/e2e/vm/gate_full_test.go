//go:build full

package vm_test

import (
	"strings"
	"testing"

	"github.com/corebox-os/corebox/scripts/update/lab"
)

// workloads installs and starts one workload of each kind that the gate has to tell apart.
const workloads = `cd /etc/systemd/system
unit() { name=$1; shift; printf '%s\n' "$@" '[Install]' 'WantedBy=multi-user.target' >"$name"; }
unit tunnel.service '[Service]' 'ExecStart=/usr/bin/sleep 1000000'
unit backup.service '[Unit]' Wants=tunnel.service '[Service]' Type=oneshot ExecStart=/usr/bin/true
unit backup.timer '[Timer]' 'OnCalendar=2199-01-01'
unit web.service '[Service]' 'ExecStart=/usr/bin/sleep 1000000'
unit firewall.service '[Service]' Type=oneshot RemainAfterExit=yes 'ExecStart=/usr/bin/test ! -e /usr/share/corebox/breaks-firewall'
unit compose.service '[Service]' Type=oneshot ExecStart=/usr/bin/true
unit once.service '[Unit]' 'ConditionPathExists=!/var/once' '[Service]' Type=oneshot RemainAfterExit=yes 'ExecStart=/usr/bin/touch /var/once'
unit late.service '[Unit]' After=boot-complete.target '[Service]' 'ExecStart=/usr/bin/sleep 1000000'
unit 'var-my\x2ddata.mount' '[Mount]' What=tmpfs Where=/var/my-data Type=tmpfs

tar -C / -c usr/lib/os-release | box import - app
box run -d --name hourly --restart unless-stopped --stop-signal KILL -v /usr/bin:/bin:ro --health-cmd true --health-interval 1h app sleep 1000000
mkdir -p /etc/containers/systemd
unit /etc/containers/systemd/quad.container '[Container]' Image=app Volume=/usr/bin:/bin:ro Network=none StopSignal=KILL 'Exec=sleep 1000000'

mkdir -p /etc/corebox/pre-reboot.d /etc/corebox/post-reboot.d
printf '%s\n' '#!/bin/sh' 'if cat /var/busy; then exit 1; fi' 'systemctl stop web' 'echo drain $UPDATE_TO >>/var/hooks' >/etc/corebox/pre-reboot.d/drain
printf '%s\n' '#!/bin/sh' 'echo undrain $UPDATE_TO $UPDATE_OUTCOME >>/var/hooks' >/etc/corebox/post-reboot.d/undrain
chmod +x /etc/corebox/*-reboot.d/*
echo a backup is running >/var/busy

systemctl enable --now backup.timer web firewall compose once late 'var-my\x2ddata.mount'
systemctl start backup quad`

// TestGateWithWorkloads keeps a good release whatever the workloads look like, rejects one that
// breaks only a oneshot unit, and follows the publisher back to the first.
func TestGateWithWorkloads(t *testing.T) {
	t.Parallel()
	l := lab.New(t, "../../..")
	disk := l.Disk("1.0")
	l.Add("1.1", "1.0", nil)
	l.Add("1.2", "1.1", lab.Files{
		"usr/share/corebox/breaks-firewall":                    "",
		imageUnits + "corebox-health.service.d/impatient.conf": "[Unit]\nAfter=firewall.service\n[Service]\nExecStart=\nExecStart=/usr/bin/updatectl boot gate --timeout 10s\n",
	})
	n := l.Start(disk)
	n.Blessed("1.0")
	n.Run(workloads)

	l.Promote("1.1")
	n.Await("updatectl status", "the pre-reboot hook drain says not now: a backup is running")
	n.Run("test ! -e /run/reboot-required; rm /var/busy")
	n.Blessed("1.1")
	n.Await("cat /var/hooks", `undrain 1\.1 cancelled\n(drain 1\.1\n)+undrain 1\.1 completed$`)
	n.Want("systemctl is-active tunnel once || true; box inspect -f {{.State.Health.Status}} hourly", "^inactive\ninactive\nstarting$")

	// As with kured: the node asks for a reboot, and somebody else carries it out.
	n.Run("systemctl start backup; echo REBOOT_STRATEGY=off >/etc/corebox/update.conf")
	l.Promote("1.2")
	baseline := n.Await("test -e /run/reboot-required; cat /var/lib/corebox/update/trial-1.2", "works")
	for _, name := range []string{
		"unit web.service", "boot unit firewall.service", "boot unit compose.service", "boot unit backup.timer", `boot unit var-my\\x2ddata.mount`,
		"container hourly", "unit quad.service", "managed container systemd-quad", "system unit systemd-udevd.service", "kvd",
	} {
		if !strings.Contains(baseline, `"`+name+`":true`) {
			t.Errorf("the baseline lacks %s: %s", name, baseline)
		}
	}
	for _, name := range []string{"tunnel.service", "late.service", "corebox-bless.service"} {
		if strings.Contains(baseline, name) {
			t.Errorf("the baseline has %s: %s", name, baseline)
		}
	}
	n.Reboot("systemctl reboot")
	n.Expect("this version is not healthy: rebooting into the previous one")
	n.Blessed("1.1")
	t.Log(n.Await("updatectl status", `rejected +1\.2: .*boot unit firewall\.service: failed`))
	n.Await("test ! -e /run/reboot-required; cat /var/hooks", `undrain 1\.2 failed$`)

	n.Run("rm /etc/corebox/update.conf")
	l.Release("rollback", "1.1", "--reason", "it loses data")
	n.Blessed("1.0")
	n.Await("updatectl history; cat /var/hooks", `(?s)1\.0 +completed +the publisher's rollback from 1\.1.*\ndrain 1\.0\nundrain 1\.0 completed$`)
}
