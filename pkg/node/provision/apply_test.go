package provision

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/base/proc"
)

func (n *testNode) ran(commands ...string) {
	n.t.Helper()
	for _, command := range commands {
		if !strings.Contains(n.commands.String(), command) {
			n.t.Errorf("no %q in:\n%s", command, &n.commands)
		}
	}
	n.commands.Reset()
}

// setTimer checks that the revert is due at a fixed moment, which no daemon-reload can postpone.
func (n *testNode) setTimer(began, delay time.Duration) {
	n.t.Helper()
	_, rest, _ := strings.Cut(n.commands.String(), " --on-boot=")
	value, _, _ := strings.Cut(rest, " ")
	if due, err := time.ParseDuration(value); err != nil || due < began+delay-time.Millisecond || due > proc.Monotonic()+delay {
		n.t.Errorf("no timer for %v after %v in:\n%s", delay, began, &n.commands)
	}
}

func TestApplyUndoesWhatIsDropped(t *testing.T) {
	n := newNode(t)
	n.must(n.boot(sample(t, "ok-flatcar-docker.bu")))
	n.write(allowLockoutFile, "")
	n.ran("hostname quay-one\nsystemctl daemon-reload", "start -- default.target")
	n.must(n.apply(sample(t, "ok-fcos-crlf.bu"), 0))
	n.expect("/etc/hostname", "<corebox\n>", keys+"core", "absent", units+"count-boxes.service", "absent", updates, "absent")
	n.ran("count-boxes.service", "restart -- systemd-sysctl.service", "start -- note@dawn.service")
}

func TestApplyKeepsTheNodesData(t *testing.T) {
	const config = butane + `storage: {files: [{path: /var/state, mode: 0600}, {path: /etc/hosts, append: [{inline: "one\n"}]}]}`
	n := newNode(t)
	n.must(n.boot(config))
	n.write("/var/state", "precious")
	n.write("/etc/hosts", "one\nmine\n")
	n.write("/var/lib/corebox/overlay/current/upper/motd", "")
	if drift, err := n.Drift(); err != nil || !slices.Equal(drift, []Drift{{"/etc/hosts", "config", false}, {"/etc/motd", "image", false}, {"/var/state", "config", false}}) {
		t.Errorf("drift: %v, %v", drift, err)
	}
	n.must(n.apply(config, 0))
	n.expect("/etc/hosts", "<one\nmine\n>")
	n.must(n.apply(strings.Replace(config, "one", "two", 1), 0))
	n.expect("/etc/hosts", "<mine\ntwo\n>")
	n.must(n.apply(butane, 0))
	n.expect("/etc/hosts", "<mine\n>", "/var/state", "precious")

	link := n.path("/var/home/core/link")
	n.must(errors.Join(os.Symlink("/etc", link), os.Lchown(link, 1000, 1000)))
	defer n.unchanged()()
	for storage, want := range map[string]string{
		"files: [{path: /var/state, contents: {inline: x}}]": "add 'overwrite: true'",
		"files: [{path: /home/core/link/x}]":                 "does not belong to root",
		"filesystems: [{device: /dev/none, format: ext4}]":   "only at the first boot",
	} {
		if err := n.apply(butane+"storage: {"+storage+"}", 0); err == nil || !strings.Contains(n.log.String(), want) {
			t.Errorf("%s: %v\n%s", storage, err, &n.log)
		}
	}
}

func TestTrial(t *testing.T) {
	const config = butane + "passwd: {users: [{name: new}]}\nsystemd: {units: [{name: sshd.service, mask: true}]}"
	n := newNode(t)
	n.must(n.boot(sample(t, "ok-v3-bom.ign")))
	n.must(n.Complete())
	n.write(units+"multi-user.target.wants/sshd.service", "as in the image")
	check := n.unchanged()
	began := proc.Monotonic()
	n.must(n.apply(config, time.Minute))
	n.setTimer(began, time.Minute)
	n.ran("stop -- sshd.service")
	if err := n.apply(butane, 0); !errors.Is(err, errOnTrial) {
		t.Errorf("a second apply: %v", err)
	}
	_, err := n.Revert()
	n.must(err)
	n.ran(" start -- sshd.service")
	check()

	n.must(n.apply(config, time.Minute))
	n.must(n.boot(""))
	check()
	if err := n.Confirm(); !errors.Is(err, errNoTrial) {
		t.Errorf("a late confirmation: %v", err)
	}

	n.must(n.apply(config, time.Minute))
	if err := n.Confirm(); err == nil || !strings.Contains(err.Error(), lockedOut) {
		t.Errorf("confirming a lockout: %v", err)
	}
	n.write(allowLockoutFile, "")
	n.must(n.Confirm())
	n.must(n.boot(""))
	if text, err := n.Document(); string(text) != config {
		t.Errorf("the applied config is %q, %v", text, err)
	}
}
