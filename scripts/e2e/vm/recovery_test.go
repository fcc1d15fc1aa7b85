//go:build full

package vm_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A mistake is one row of TestRecovery. Its scripts run as core.
type mistake struct {
	name      string
	make      string         // as root
	enter     func(*patient) // leads to a node that admits the operator; nil if the last way in serves
	health    string         // a pattern for what `nodectl health` reports, once the operator is in
	procedure string         // the heading in troubleshooting.md whose commands repair it
	repaired  string         // succeeds afterwards
}

// A situation is mistakes that are made together and repaired in order. They share a way in, or
// the reboot that repairs one brings the next to light.
type situation struct {
	name     string
	mistakes []mistake
	leave    func(*patient) // leads from the last procedure to a normal boot
}

func situations() []situation {
	stay := func(*patient) {}
	rebooted := (*patient).up // by the procedure
	return []situation{
		{"running", []mistake{{
			name:      "full STATE",
			make:      "fallocate -l $(($(df -m /var | awk 'END { print $4 }') - 40))M /var/tmp/large",
			enter:     (*patient).diskTrouble,
			health:    `12-state-space.*nearly full`,
			procedure: "STATE is full",
			repaired:  "test ! -e /var/tmp/large",
		}}, stay},
		{"boot menu", []mistake{{
			name:      "lost key",
			make:      "rm /etc/ssh/authorized_keys.d/core",
			enter:     (*patient).chooseRescue,
			procedure: "A lost SSH key",
			repaired:  "test -s /etc/ssh/authorized_keys.d/core",
		}, {
			name:      "bad network file",
			make:      `printf '[Match]\nType=ether\n[Network]\nAddress=192.0.2.1/24\n' > /etc/systemd/network/10-static.network`,
			procedure: "A wrong network file",
			repaired:  "test -e /var/home/core/10-static.network",
		}, {
			name:      "masked sshd",
			make:      "systemctl mask sshd",
			procedure: "A masked or disabled sshd",
			repaired:  "sudo systemctl is-enabled sshd",
		}, {
			name:      "check of a mounted STATE",
			make:      "nodectl state repair 2>&1 | grep -q 'in use as /var'",
			procedure: "Check STATE on demand", // it has to undo `nodectl rescue mount`
		}}, rebooted},
		{"ext4 error and emergency mode", []mistake{{
			name:      "error flag",
			make:      "echo test > /sys/fs/ext4/vda6/trigger_fs_error",
			enter:     (*patient).diskTrouble,
			health:    `11-state-errors.*has file system errors`,
			procedure: "STATE has errors or is read-only",
			repaired:  "grep -q 'STATE: .* files' /run/corebox/e2fsck.log",
		}, {
			name:      "fstab line",
			make:      "echo 'none /mnt/data nosuchfs defaults 0 0' >> /etc/fstab",
			enter:     (*patient).emergency,
			health:    `15-mounts.*none is not mounted at /mnt/data`,
			procedure: "Emergency mode",
			repaired:  "! grep /mnt/data /etc/fstab",
		}}, (*patient).awaitBlessed}, // the console no longer shows the boot's progress
		{"destroyed superblock", []mistake{{
			name:      "first blocks",
			enter:     (*patient).destroySuperblock,
			health:    `10-state.*the superblock of STATE \(/dev/vda6\) is damaged`,
			procedure: "STATE is not mounted",
		}}, rebooted},
		{"read-only and held up", []mistake{{
			name:      "remounted",
			make:      "echo u > /proc/sysrq-trigger; while touch /var/tmp/probe 2> /dev/null; do sleep 1; done",
			enter:     (*patient).diskTrouble,
			health:    `11-state-errors.*(cannot be written to|has file system errors)`, // writes in flight become errors
			procedure: "STATE has errors or is read-only",
			repaired:  "sudo touch /var/tmp/probe",
		}, {
			name: "required mount of an absent disk",
			make: `printf '[Mount]\nWhat=LABEL=absent\nWhere=/media/scratch\n[Install]\nRequiredBy=local-fs.target\n' > /etc/systemd/system/media-scratch.mount; ` +
				"systemctl --no-reload enable media-scratch.mount",
			enter:     (*patient).heldUp,
			health:    `15-mounts.* is not mounted at /media/scratch`,
			procedure: "A boot that is held up",
			repaired:  "test ! -e /etc/systemd/system/local-fs.target.requires/media-scratch.mount",
		}}, rebooted},
		{"failed boots", []mistake{{name: "three resets", enter: (*patient).resetThrice}}, (*patient).endUnattended},
		{"soft reboot", []mistake{{
			name: "cycle of units",
			make: "mkdir -p /etc/systemd/system/sshd.service.d; " +
				`printf '[Unit]\nAfter=corebox.target\nBefore=multi-user.target\n' > /etc/systemd/system/sshd.service.d/override.conf`,
			enter:     (*patient).softReboot,
			procedure: "An ordering cycle",
			repaired:  "test ! -e /etc/systemd/system/sshd.service.d && systemctl is-active 'corebox-power-button@*.socket' | grep -x active",
		}}, stay},
		{"unsafe repair and no rescue", []mistake{{
			name:      "directory without a name",
			make:      "mkdir /var/orphan; echo found > /var/orphan/file",
			enter:     (*patient).unlinkDirectory,
			health:    `10-state.*not safe to repair automatically`,
			procedure: "STATE is not mounted",
			repaired:  "sudo sh -c 'grep -q found /var/lost+found/*/file'",
		}, {
			name:  "rescue turned off",
			make:  "mkdir -p /etc/corebox; touch /etc/corebox/no-rescue; nodectl rescue reboot 2>&1 | grep -q 'turns it off'",
			enter: (*patient).chooseRescueInVain,
		}}, stay},
	}
}

// TestRecovery makes mistakes on one node, gets in by the documented way, and repairs each with
// the commands of troubleshooting.md. The node's data and identity must survive all of them.
// -run selects situations, as in TestRecovery/boot_menu.
func TestRecovery(t *testing.T) {
	t.Parallel()
	p := newPatient(t)
	t.Run("watchdog", func(t *testing.T) { p.in(t).await("grep -x active /sys/class/watchdog/watchdog0/state") })
	t.Run("trim", func(t *testing.T) {
		p.in(t).matches("sudo sh -ec 'systemctl is-active corebox-trim.timer; systemctl start corebox-trim; journalctl --sync; journalctl -u corebox-trim'", `trimmed [1-9]\d* MiB`)
	})
	for _, s := range situations() {
		if !t.Run(s.name, func(t *testing.T) { s.run(p.in(t)) }) {
			return // the node is of no use to the next one
		}
	}
}

func (s situation) run(p *patient) {
	script := ""
	for _, m := range slices.Backward(s.mistakes) { // the first one may end all writes
		script += "sync\n" + m.make + "\n"
	}
	p.pipe([]byte(script), "sudo sh -e")
	for _, m := range s.mistakes {
		p.t.Log(m.name)
		if m.enter != nil {
			m.enter(p)
			p.await("true")
			p.sameHostKeys()
		}
		if m.health != "" {
			p.matches("! sudo nodectl health", m.health)
		}
		if m.procedure != "" {
			p.follow(m.procedure)
		}
	}
	s.leave(p)
	p.run("sudo nodectl health --wait 5m")
	for _, m := range s.mistakes {
		if m.repaired != "" {
			p.run(m.repaired)
		}
	}
	p.sameIdentity()
	p.matches("cat kept; kvctl get /kept --print-value-only; cat /etc/kept", `^in /var\nin the store\nin /etc$`)
}

func (p *patient) diskTrouble() {
	p.run("sudo systemctl start corebox-diagnose") // as its timer would
	p.consolesShow(`(?s)trouble with its disk.*Log in over SSH`)
}

func (p *patient) emergency() {
	p.consolesShow(`(?s)in emergency mode.*none is not mounted at /mnt/data.*Log in over SSH`)
	p.await("sudo systemctl is-active emergency.target getty@tty1.service")
	p.run("sudo networkctl reload")
}

func (p *patient) heldUp() {
	p.consolesShow(`(?s)boot of this node is held up.*waiting for dev-disk-by.x2dlabel-absent`)
	p.matches("cat /proc/self/cgroup", `/session-\d+\.scope$`) // the login did not wait for the boot, and give up
}

func (p *patient) softReboot() {
	p.leaveWith("sudo systemctl soft-reboot")
	p.expect(`boot has left out sshd.service`)
	p.await("sudo systemctl is-active multi-user.target")
	p.matches("sudo systemctl show -P SoftRebootsCount; grep -c ' /\\(var\\|mnt\\|media\\) ext4 ' /proc/mounts", `^1\n3$`)
	// The same node goes to rescue mode and back.
	p.follow("An ordering cycle")
	p.run("sudo systemctl --no-block rescue")
	p.expect(`This node is in rescue mode`)
	p.await("sudo systemctl is-active rescue.target")
	p.run("sudo systemctl default")
}

// chooseRescue comes back with a new key, which only the config source knows.
func (p *patient) chooseRescue() {
	p.powerOff()
	p.newKey()
	p.chooseInMenu()
	p.expect(`SSH keys from the config sources: 1`)
	p.must(p.Console.Send("\r"))
	p.expect(`core@patient:~\$`)
	if strings.Contains(p.Console.String(), "This is a development image") {
		p.t.Error("the console is open only because this is a development image")
	}
	p.await("sudo systemctl is-active corebox-rescue.target")
	p.matches("sudo cat /dev/vcs1", `rescue boot, because it was chosen`)
	p.run("test ! -e /etc/kept && ! sudo systemctl is-active kvd && test ! -e /run/corebox/rescue-unattended")
	p.matches("mkdir /tmp/esp && sudo mount -r -t vfat /dev/vda1 /tmp/esp && ls /tmp/esp/EFI/Linux && sudo umount /tmp/esp", `\+3\.efi`)
	p.follow("The rescue boot")
	p.matches("cat /mnt/node/etc/kept /mnt/node/var/home/core/kept", `^in /etc\nin /var$`)
}

// chooseRescueInVain takes over from a reboot that is still in the firmware.
func (p *patient) chooseRescueInVain() {
	p.PowerCut()
	p.chooseInMenu()
	p.expect(`corebox.rescue is ignored`)
	p.up()
}

func (p *patient) resetThrice() {
	p.restart("sudo reboot")
	for range 3 {
		p.expect(`Welcome to `)
		p.PowerCut()
		p.powerOn()
	}
	p.expect(`rescue boot, because the last three boots did not finish`)
}

// endUnattended does what the timer would, without sudo.
func (p *patient) endUnattended() {
	p.await("systemctl is-active corebox-rescue-end.timer")
	p.run("test ! -e /etc/systemd/system/serial-getty@.service.d")
	p.restart("systemctl --no-block start corebox-rescue-end.service")
	p.up()
}

// destroySuperblock also takes the group descriptors, and leaves the journal unfinished.
func (p *patient) destroySuperblock() {
	p.run("sync")
	p.PowerCut()
	command(p.t, exec.Command("qemu-io", "-c", fmt.Sprintf("write -P 0 %d 8k", p.stateOffset), p.Disk))
	p.powerOn()
	p.expect(`init: the superblock of STATE .* is damaged; to repair it, run 'sudo nodectl state repair'`)
}

func (p *patient) unlinkDirectory() {
	p.powerOff()
	raw := filepath.Join(p.t.TempDir(), "raw")
	command(p.t, exec.Command("qemu-img", "convert", "-O", "raw", p.Disk, raw))
	state := fmt.Sprintf("%s?offset=%d", raw, p.stateOffset)
	command(p.t, exec.Command("e2fsck", "-y", "-E", "journal_only", state))
	debugfs := exec.Command("debugfs", "-w", state)
	debugfs.Stdin = strings.NewReader("unlink orphan\nset_super_value state 3\n")
	command(p.t, debugfs)
	command(p.t, exec.Command("qemu-img", "convert", "-O", "qcow2", raw, p.Disk))
	p.powerOn()
	p.expect(`init: STATE .* has errors that are not safe to repair automatically`)
}
