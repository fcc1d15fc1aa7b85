package main

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/vm/qemu"
	"github.com/corebox-os/corebox/scripts/update/lab"
	"github.com/corebox-os/corebox/scripts/vm"
)

// bootNewNode returns only if the disk in a directory boots, is healthy, and runs a container.
func (r *run) bootNewNode(dir, version string) *lab.Lab {
	l := lab.New(r.terminal, ".")
	l.Arch = r.arch
	l.Accel = qemu.For(r.arch).BestAccel(r.terminal.Context(), dir+"/vmlinuz")
	r.step("Booting a new node with %s (%s); its console is in build/logs/%s.log", version, l.Accel, r.terminal.Name())
	node := l.Start(dir + "/corebox.raw")
	awaitHealthy(node, version)
	node.AddData()
	node.CheckData()
	node.PowerCut()
	return l
}

// bootIfPossible is the boot test of an upgrade. A host that cannot run a VM only gets a warning, because
// its nodes need the fixes all the same, and have their health gate.
func (r *run) bootIfPossible() error {
	_ = r.command("scripts/install-needs", "run", "run-"+string(r.arch), "demo") // checkRunsVMs names what is still missing
	if err := checkRunsVMs(r.arch); err != nil {
		r.terminal.Logf("WARNING: this host cannot boot the image for %s, so the nodes get it untested: %v", r.arch, err)
		return nil
	}
	r.bootNewNode(imageDir(r.arch), r.version)
	r.terminal.Logf("It has booted, and is healthy.")
	return nil
}

func checkRunsVMs(a arch.Arch) error {
	if err := qemu.For(a).CheckInstalled(); err != nil {
		return err
	}
	if _, _, err := qemu.For(a).Firmware(); err != nil {
		return err
	}
	for _, program := range []string{"socat", "ssh", "ssh-keygen"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("cannot find %s: 'make needs-demo' installs it", program)
		}
	}
	return nil
}

// bootTest returns only if the new image boots, and a node updates to it with its data. The node
// follows a trial repository, so that the real keys sign nothing that has not passed.
func (r *refresh) bootTest() {
	l := r.bootNewNode(newDir, r.next)
	trial := slices.Concat(r.addArguments(), []string{"--new-channel"})
	if r.first() {
		r.terminal.Logf("There is no earlier release to update from.")
		return
	}
	previous := r.previous.Image.Version
	r.step("Updating a node from %s", previous)
	l.Release(append(trial, "--from", previousDir+"/slot")...)
	l.Command("go", "run", "./scripts/image", "-arch", string(r.arch), "-out", previousDir, "disk")
	node := l.Start(previousDir + "/corebox.raw")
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
