package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/vm/qemu"
	"github.com/corebox-os/corebox/scripts/update/lab"
	"github.com/corebox-os/corebox/scripts/vm"
)

// bootTest returns only if the new image boots, and a node updates to it with its data. The node
// follows a trial repository, so that the real keys sign nothing that has not passed.
func (r *refresh) bootTest() {
	l := lab.New(r.terminal, ".")
	l.Arch = r.arch
	l.Accel = qemu.For(r.arch).BestAccel(r.terminal.Context(), newDir+"/vmlinuz")

	r.step("Booting a new node with %s (%s); its console is in build/logs/%s.log", r.next, l.Accel, r.terminal.Name())
	node := l.Start(newDir + "/corebox.raw")
	awaitHealthy(node, r.next)
	node.AddData()
	node.CheckData()
	node.PowerCut()

	trial := slices.Concat(r.addArguments(), []string{"--new-channel"})
	if r.first() {
		r.terminal.Logf("There is no earlier release to update from.")
		return
	}
	previous := r.previous.Image.Version
	r.step("Updating a node from %s", previous)
	l.Release(append(trial, "--from", previousDir+"/slot")...)
	l.Command("go", "run", "./scripts/image", "-arch", string(r.arch), "-out", previousDir, "disk")
	node = l.Start(previousDir + "/corebox.raw")
	node.Blessed(previous)
	node.AddData()
	node.Run("mkdir -p /etc/corebox/update.conf.d")
	node.Copy(l.Root(), "/etc/corebox/update-root.json")
	settings := fmt.Sprintf("REPOSITORY=http://%s\nCHANNEL=%s\nUPDATES=off\nOMAHA_URL=\nPROXY=\nREBOOT_STRATEGY=immediate\nREBOOT_WINDOW=\nREBOOT_DELAY=0s\n", vm.HostAddress, r.channel)
	if output, err := node.Try(strings.NewReader(settings), "cat >/etc/corebox/update.conf.d/zz-refresh.conf"); err != nil {
		r.terminal.Fatalf("cannot configure the node: %v\n%s", err, output)
	}
	node.Reboot("updatectl apply --reboot --version " + r.next)
	awaitHealthy(node, r.next)
	r.terminal.Logf("%s", node.Want("updatectl history", `from a delta`))
	node.CheckData()
	node.PowerCut()
}

// secureBootTest returns only if firmware that enforces the disk's keys boots it. The signed image
// shows no progress on its console.
func (r *refresh) secureBootTest(disk string) {
	l := lab.New(r.terminal, ".")
	l.Accel = qemu.For(r.arch).BestAccel(r.terminal.Context(), newDir+"/vmlinuz")
	r.step("Booting the signed image under Secure Boot")
	node := l.StartOn(disk, func(publicKey string) vm.Config {
		return vm.Config{SecureBoot: true, Secrets: map[string]string{"ssh.authorized_keys.core": publicKey}}
	})
	node.Expect(`login:`)
	node.Await("systemctl is-active corebox-bless.service && updatectl secure-boot status", "Secure Boot is on")
	node.PowerCut()
}

// awaitHealthy ends the run as soon as the console shows that a boot has failed.
func awaitHealthy(node *lab.Node, version string) {
	node.Expect(`Finished .*corebox-bless\.service|(Failed to start|Dependency failed for) .*corebox-(health|bless)`)
	node.Want("nodectl status; updatectl history || true", `^running  `+regexp.QuoteMeta(version)+`(\s|$)`)
	node.Want("systemctl --failed --no-legend --plain", "^$")
}
