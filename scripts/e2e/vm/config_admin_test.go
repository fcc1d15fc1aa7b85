//go:build full

package vm_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/corebox-os/corebox/scripts/vm"
)

// blankDisk returns QEMU's arguments for /dev/disk/by-id/virtio-NAME.
func blankDisk(t *testing.T, name string, size int64, options string) (path string, args []string) {
	path = writeConfig(t, filepath.Join(t.TempDir(), name), "")
	if err := os.Truncate(path, size); err != nil {
		t.Fatal(err)
	}
	return path, []string{"-drive", "if=none,format=raw,id=" + name + ",file=" + path, "-device", "virtio-blk-pci,drive=" + name + ",serial=" + name + options}
}

// TestConfigDayTwo administers a node by hand and with nodectl, and then resets it.
func TestConfigDayTwo(t *testing.T) {
	t.Parallel()
	const config = butaneHeader + `storage: {files: [{path: /etc/hostname, contents: {inline: first}}]}
systemd:
  units:
    - name: once.service
      enabled: true
      contents: |
        [Unit]
        ConditionFirstBoot=yes
        Wants=network-online.target
        After=network-online.target
        [Service]
        Type=oneshot
        ExecStart=/bin/bash -c 'ip addr | grep -o 10.0.2.15 >> /var/once'
        [Install]
        WantedBy=multi-user.target
    - {name: systemd-timesyncd.service, enabled: false}
    - name: docker.service
      dropins: [{name: proxy.conf, contents: "[Service]\nEnvironment=NO_PROXY=alias"}]
    - name: etcd-member.service
      dropins: [{name: name.conf, contents: "[Service]\nEnvironment=ETCD_NAME=chosen"}]
`
	n := boot(t, vm.Config{Secrets: map[string]string{"corebox.config": config}})
	n.prints(settled, "", "test -s /etc/resolv.conf && kvctl member list | grep -o chosen", "chosen", "! sudo systemctl is-active systemd-timesyncd", "inactive",
		"sudo systemctl show -P Environment boxd | grep -o NO_PROXY=alias", "NO_PROXY=alias",
		"sudo nodectl config show | tee same | sed s/first/second/ > next; sudo nodectl config diff same", "",
		"sudo nodectl config diff next | grep '^[-+c]'", "change /etc/hostname\n-first\n+second",
		"sudo nodectl config apply --try 5s next 2> /dev/null", "change /etc/hostname",
		"timeout 600 sh -c 'until hostname | grep first && ! sudo systemctl -q is-active corebox-config-revert; do sleep 1; done' | uniq", "first",
		"sudo nodectl config apply --try 1h next > /dev/null 2>&1", "",
		`due() { sudo systemctl show -P NextElapseUSecMonotonic corebox-config-revert.timer; }
		before=$(due); sudo systemctl daemon-reload; [ "$before" = "$(due)" ] && echo not postponed`, "not postponed",
		"sudo nodectl config confirm; hostname", "second")
	n.run(`sudo sh -ec 'useradd -m -G sudo ops; systemctl disable kvd; rm /etc/issue; echo old > /var/lib/corebox/etc/stored
		echo tmpfs /mnt/scratch tmpfs defaults > /etc/fstab; modprobe xfs; modprobe btrfs; nodectl config apply --try 1h same
		echo another slot > /var/lib/corebox/overlay/current/slot'`)
	n.powerCycle()
	n.prints("hostname; cat /var/once /etc/stored; sudo -u ops sudo A=b sh -c 'echo $A $USER'; grep -c ' /mnt/scratch ' /proc/mounts", "second\n10.0.2.15\nold\nb root\n1",
		"! sudo systemctl is-active kvd", "inactive", "sudo nodectl config diff | grep issue", "deleted from the image   /etc/issue",
		"! sudo dmesg | grep -e 'recovery complete' -e overlayfs:", "", settled, "",
		"sudo ls /var/lib/corebox/overlay; journalctl -b -u corebox-etc-commit | grep -c Finished", "current\nwork\n1")

	id := n.run("cat /etc/machine-id; ! sudo nodectl reset 2> /dev/null")
	_, _ = n.try("sudo nodectl reset --confirm second") // the reboot may end the session
	n.up()
	n.prints(settled, "", "hostname; cat /var/once; ls /home/ /home/core; ! grep -e ops -e "+id+" /etc/passwd /etc/machine-id", "first\n10.0.2.15\n/home/:\ncore\n\n/home/core:")
}

// TestConfigPowerCuts cuts the power while a config is applied, and while that is rolled back.
func TestConfigPowerCuts(t *testing.T) {
	t.Parallel()
	config := "#cloud-config\nusers: [ops]\nwrite_files:\n- {path: /etc/hosts, append: true, content: once}\n"
	for i := range 600 {
		config += fmt.Sprintf("- {path: /etc/many/%d, append: true, content: x}\n", i)
	}
	n := start(t, vm.Config{Args: fwCfg(writeConfig(t, filepath.Join(t.TempDir(), "config"), config))})
	for _, more := range []int{2000, 300} {
		n.expect(`Starting .*corebox-provision`)
		writes, err := n.Writes()
		if err == nil {
			err = n.AfterWrites(t.Context(), writes+more, `applied the config`)
		}
		if err != nil {
			t.Fatal(err)
		}
		n.PowerCut()
		n.powerOn()
	}
	n.up()
	expectAll(t, n.Console.String(), `(?s)rolled back a config.*applied the config`)
	n.prints("grep once /etc/hosts; grep -c ^ops: /etc/passwd; cat /etc/many/* | wc -c; sudo nodectl config diff", "once\n1\n600", settled, "")
}
