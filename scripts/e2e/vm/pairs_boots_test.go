//go:build full

package vm_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/scripts/update/lab"
	"github.com/corebox-os/corebox/scripts/vm"
)

// enrollUnnoticed enrolls db.auth as another program would. Without its mark, STATE passes for a plain one.
const enrollUnnoticed = "sudo mv /run/corebox/state-unlocked /run/mark; sudo updatectl secure-boot enroll db.auth; sudo mv /run/mark /run/corebox/state-unlocked"

// publish offers the node a new version. Only a signed one can have more kernel arguments.
func (s subject) publish(files lab.Files, signing ...string) string {
	s.releases++
	version := fmt.Sprintf("1.%d.0", s.releases)
	if s.has(withSecureBoot) {
		s.lab.AddSigned(version, files, append(signing, "--deltas", "1")...)
	} else {
		s.lab.Add(version, s.running, files)
	}
	s.lab.Promote(version)
	return version
}

// impatientGate gives a version up so long after its boot has finished.
func impatientGate(timeout string) lab.Files {
	return lab.Files{
		imageUnits + "corebox-health.service.d/impatient.conf": "[Unit]\nAfter=multi-user.target\n[Service]\nExecStart=\nExecStart=/usr/bin/updatectl boot gate --timeout " + timeout + "\n",
	}
}

// starts waits until the next boot has reached systemd, and checks its version.
func (s subject) starts(version string) {
	s.t.Helper()
	if got := s.expect(`Welcome to [^\n]*corebox (\d+\.\d+\.\d+)`)[1]; got != version {
		s.t.Fatalf("the node boots %s, not %s", got, version)
	}
}

// update has the first trial of a node with a BIOS meet an outage of DHCP.
func (s subject) update() {
	history := ""
	if s.has(withBIOS) {
		s.Change(func(c *vm.Config) {
			c.Network = []string{"-nic", "user,model=virtio-net-pci,restrict=on,ipv4=off,ipv6=on"}
		})
		version := s.publish(impatientGate("1m"))
		s.starts(version)
		s.Change(func(c *vm.Config) { c.Network = nil })
		s.starts(s.running)
		s.running, history = version, `postponed[^\n]*IPv4 address.*`
	} else {
		s.running = s.publish(nil)
	}
	s.starts(s.running)
	s.up()
	s.eventually("updatectl history", `(?s)`+history+regexp.QuoteMeta(s.running)+` +completed`)
}

// fallback offers an encrypted node a release that cannot open STATE, and another one that loses the network.
func (s subject) fallback() {
	var version, reason string
	if s.has(withEncryption) {
		version, reason = s.publish(impatientGate("10s"), "--kernel-argument", "module_blacklist=dm_crypt"), "it booted without STATE: .*dm_crypt"
	} else {
		files := impatientGate("10s")
		files["usr/lib/systemd/network/70-broken.network"] = "[Match]\nType=ether\nKind=!*\n[Network]\nDHCP=no\n"
		version, reason = s.publish(files), "IPv4 address: missing"
	}
	s.starts(version)
	s.starts(s.running)
	s.up()
	s.eventually("updatectl status", `rejected +`+regexp.QuoteMeta(version)+`: .*`+reason)
}

// rotateKeys replaces every key that the node's features have.
func (s subject) rotateKeys() {
	if s.has(withCluster) {
		s.run("sudo nodectl ca rotate")
		s.eventually("nodectl ca retire", "")
	}
	if s.has(withEncryption) {
		s.run("sudo nodectl state rotate-keys")
		s.recoveryKey = s.run("sudo nodectl state recovery-key")
	}
	if s.has(withSecureBoot) {
		s.lab.RotateBootKeys()
		s.enroll(secureboot.TransitionFile, "sudo updatectl secure-boot enroll db.auth")
	}
}

func (s subject) retireKey() { s.enroll("db.auth", "sudo updatectl secure-boot enroll db.auth") }

func (s subject) enroll(file, how string) {
	s.t.Helper()
	update := readConfig(s.t, filepath.Join(s.lab.BootKeys(), file))
	expectAll(s.t, string(s.pipe([]byte(update), "cat >db.auth; "+how)), `^enrolled db`)
}

// powerCut lasts so long that the DHCP lease goes to another host, and the clock's battery is empty.
func (s subject) powerCut() {
	s.PowerCut()
	s.address = "10.0.2.50"
	var usual []string
	s.Change(func(c *vm.Config) {
		usual = c.Args
		c.Lease, c.Args = s.address, slices.Concat(usual, []string{"-rtc", "base=2001-01-01"})
	})
	s.powerOn()
	s.Change(func(c *vm.Config) { c.Args = usual })
	s.up()
	s.eventually("date +%Y", `^20[2-9]`)
}

// wrongClock sets the clock three years ahead, when all certificates have expired, and then corrects it as NTP would.
func (s subject) wrongClock() {
	s.run("sudo date -s @" + fmt.Sprint(time.Now().AddDate(3, 0, 0).Unix()))
	s.eventually("updatectl check 2>&1 || true", "expired")
	s.isIntact()
	s.run("sudo date -s @" + fmt.Sprint(time.Now().Unix()))
	s.eventually("updatectl check", "")
}

// rescueBoot reads the data from a rescue boot. An encrypted node meets it with a PCR 7 that
// nothing has predicted, after an announcement.
func (s subject) rescueBoot() {
	unlock := ""
	if s.has(withEncryption) {
		s.lab.RotateBootKeys()
		s.enroll(secureboot.TransitionFile, enrollUnnoticed)
		s.reports(`14-next-boot.*would boot with STATE locked`)
		expectAll(s.t, s.run("nodectl health"), `not checked without sudo: 14-next-boot`)
		s.run("sudo nodectl state expect-firmware-change && sudo nodectl health && sync")
		s.PowerCut()
		(&patient{node: s.node}).chooseInMenu()
		s.expect(`the rescue entry never unlocks it`)
		unlock = "test ! -e /dev/mapper/corebox-state; echo " + s.recoveryKey + " | nodectl state unlock\n"
	} else {
		s.leaveWith("sudo nodectl rescue reboot")
		s.expect(`rescue boot, because 'nodectl rescue reboot' asked for it`)
	}
	s.awaitLogin()
	s.eventually("grep -q ' /var tmpfs ' /proc/mounts", "")
	s.reports(`10-state`)
	got := string(s.pipe([]byte(unlock+"nodectl rescue mount; cat /mnt/node/etc/events /mnt/node/var/events"), "sudo sh -e"))
	if !strings.HasSuffix(got, s.written+"\n"+s.written+"\n") {
		s.t.Errorf("the rescue boot finds:\n%s", got)
	}
	s.leaveWith("sudo reboot")
	s.starts(s.running)
	s.up()
}
