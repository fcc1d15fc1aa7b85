//go:build full

package vm_test

import (
	"path/filepath"
	"testing"

	"github.com/corebox-os/corebox/scripts/vm"
)

// TestKernelArguments moves the console to the second serial port at the first boot. It then
// tries arguments that do not boot. Those that fail the health gate need only one boot loader.
func TestKernelArguments(t *testing.T) {
	t.Parallel()
	config := func(more string) string {
		return butaneHeader + `kernel_arguments:
  should_exist: ["console=ttyS1,115200", "` + more + `"]
  should_not_exist: [slab_nomerge]
storage:
  files:
    - path: /etc/corebox/health.d/50-arguments
      contents: {inline: "! grep -q test.unhealthy /proc/cmdline"}
systemd:
  units:
    - name: corebox-health.service
      dropins:
        - name: impatient.conf
          contents: |
            [Unit]
            After=multi-user.target
            [Service]
            ExecStart=
            ExecStart=sh -c 'if grep -q test.unhealthy /proc/cmdline; then exec updatectl boot gate --timeout 30s; fi; exec updatectl boot gate'
    - name: first.service
      enabled: true
      contents: "[Unit]\nConditionFirstBoot=yes\n[Service]\nExecStart=sh -c 'cat /proc/cmdline >>/var/first'\n[Install]\nWantedBy=multi-user.target"
`
	}
	for name, bios := range map[string]bool{"UEFI": false, "BIOS": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := writeConfig(t, filepath.Join(t.TempDir(), "config"), config("test.first"))
			n := boot(t, vm.Config{BIOS: bios, SerialPort: 1, Args: fwCfg(file)})
			const arguments = `grep -oE 'console=ttyS.|slab_nomerge|test\.[a-z]*|module_blacklist' `
			const kept = "console=ttyS1\ntest.first"
			n.prints(arguments+"/var/first", kept, "sudo systemctl is-active serial-getty@ttyS1", "active",
				"nodectl status | tail -1", "kernel arguments: with console=ttyS1,115200 test.first, without slab_nomerge")
			try := func(argument, sign, reason string) {
				t.Helper()
				n.pipe([]byte(config(argument)), "sudo nodectl config apply -")
				expectAll(t, n.run("nodectl status"), "The next boot tries new kernel arguments")
				_, _ = n.try("sudo systemctl reboot") // it may cut the connection short
				n.expect(sign)
				n.up()
				n.prints(arguments+"/proc/cmdline", kept)
				expectAll(t, n.run("nodectl status"), argument+".* were reverted: .*"+reason)
			}
			try("module_blacklist=erofs", `init: .*restarting in`, "crashed")
			if !bios {
				try("test.unhealthy", "rebooting with the previous ones", "50-arguments")
			}
		})
	}
}
