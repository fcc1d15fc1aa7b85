//go:build full

package vm_test

import (
	"testing"

	"github.com/corebox-os/corebox/scripts/update/lab"
)

const imageUnits = "usr/lib/systemd/system/"

// TestUpdateChain updates into each slot: first by hand, and then with a node that is sick.
func TestUpdateChain(t *testing.T) {
	t.Parallel()
	l := lab.New(t, "../../..")
	n := l.Start(l.Disk("1.0"))
	l.Add("2.0", "1.0", lab.Files{"usr/lib/corebox/validate.d/strict": "# /var/obsolete is no longer supported.\ntest ! -e /var/obsolete\n"})
	l.Add("3.0", "2.0", nil)
	n.Blessed("1.0")
	n.AddData()
	n.Run("touch /var/obsolete")

	l.Promote("2.0")
	n.Await("updatectl status", `2\.0 does not accept this node's configuration: .*no longer supported`)
	// What the operator removes before an ordinary reboot is not held against the new version.
	n.Want(`box run -d --name extra --restart always -v /usr/bin:/bin:ro app sleep 1000000
updatectl apply --no-reboot || true; rm /var/obsolete; updatectl apply --no-reboot; box rm -f extra`, `next boot +2\.0`)
	n.Reboot("systemctl reboot")
	n.Blessed("2.0")
	n.CheckData()

	// With kvd masked and a unit that never finishes starting, it keeps its tries, stays up, and still updates.
	n.Want(`box rm -f app
mkdir -p /var/lib/corebox/etc/systemd/system/multi-user.target.wants /var/lib/corebox/etc/corebox; cd /var/lib/corebox/etc
echo HEALTH_TIMEOUT=1m >corebox/update.conf; cd systemd/system
printf '[Service]\nType=oneshot\nExecStart=/usr/bin/sleep 100000\n' >hang.service
ln -s ../hang.service multi-user.target.wants/; ln -s /dev/null kvd.service
systemctl mask --now --runtime kvd; nodectl health`, "health checks passed")
	n.Reboot("systemctl reboot")
	n.Expect("stays up")
	n.Run("systemctl start corebox-scrub")
	n.Want("mount -t vfat -o ro /dev/vda1 /efi; ls /efi/EFI/Linux; umount /efi", `corebox_2\.0(\+3)?\.efi`)
	n.Run("rm -f /var/lib/corebox/etc/corebox/update.conf /etc/corebox/update.conf")
	l.Promote("3.0")
	n.Blessed("3.0")
	n.Await("updatectl status", `(?s)up to date.*3\.0 \(slot A, good\).*2\.0 \(slot B, good\)`)
}

// TestBrokenReleases sends one node through releases that hang or crash before the health gate runs.
func TestBrokenReleases(t *testing.T) {
	t.Parallel()
	l := lab.New(t, "../../..")
	n := l.Start(l.Disk("1.0"))
	n.Blessed("1.0")
	early := func(command string) lab.Files {
		return lab.Files{
			imageUnits + "sysinit.target.d/bad.conf": "[Unit]\nWants=bad.service\nAfter=bad.service\n",
			imageUnits + "bad.service":               "[Unit]\nDefaultDependencies=no\n[Service]\nType=oneshot\nExecStart=/usr/bin/sh -c '" + command + "'\n",
		}
	}
	hangs := early("sleep 100000")
	hangs[imageUnits+"corebox-trial.service.d/impatient.conf"] = "[Service]\nExecStart=\nExecStart=/usr/bin/updatectl boot watchdog --timeout 10s\n"
	for _, release := range []struct {
		version string
		files   lab.Files
		reason  string
	}{
		{"1.1", hangs, "the boot did not finish.*bad.service"},
		{"1.2", early("echo 1 >/proc/sys/kernel/panic; echo c >/proc/sysrq-trigger"), "crashed or was reset in all of its 3 boots"},
	} {
		l.Add(release.version, "1.0", release.files)
		l.Promote(release.version)
		n.Blessed("1.0")
		t.Log(n.Await("updatectl status", "rejected +"+release.version+": .*"+release.reason))
	}
}
