//go:build full

package vm_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/corebox-os/corebox/scripts/update/lab"
	"github.com/corebox-os/corebox/scripts/vm"
)

// TestProxmox follows the recipe in docs/install.md with production images: a container serves
// from a volume, through a good update and a broken one. The kernel arguments of the config
// last through both.
func TestProxmox(t *testing.T) {
	t.Parallel()
	const vendorData = butaneHeader + `kernel_arguments: {should_exist: [consoleblank=60]}
storage:
  filesystems:
    - device: /dev/disk/by-id/scsi-0QEMU_QEMU_HARDDISK_drive-scsi1
      path: /mnt/data
      format: ext4
      with_mount_unit: true
`
	volume := filepath.Join(t.TempDir(), "volume")
	command(t, exec.Command("truncate", "-s", "1G", volume))
	l := lab.New(t, "../../..")
	l.Production = true
	var config vm.Config
	n := l.StartOn(l.Disk("1.0.0"), func(key string) vm.Config {
		config = proxmox(t, key, vendorData)
		config.SerialPort, config.Ports = 0, map[int]int{8080: 0}
		config.Args = append(config.Args, "-drive", "if=none,id=drive-scsi1,format=raw,file="+volume, "-device", "scsi-hd,bus=scsihw0.0,lun=1,drive=drive-scsi1")
		return config
	})
	l.Add("1.1.0", "1.0.0", lab.Files{"usr/share/corebox/news": "A small change.\n"})
	n.Expect("rebooting to use the kernel arguments")
	n.Blessed("1.0.0")
	checkGuestAgent(t, config, func() { n.Run("echo from the volume >/mnt/data/index.html; sync") })
	n.Want("df /mnt/data", `drive-scsi1 .*/mnt/data`)
	n.Copy("/usr/bin/busybox", "/tmp/busybox")
	n.Run(`tar -C /tmp -c busybox | box import - web
box run -d --restart always --stop-signal KILL -p 8080:80 -v /mnt/data:/www:ro web /busybox httpd -f -h /www`)
	check := func() {
		t.Helper()
		n.Await("curl -sf --max-time 20 http://localhost:8080/", "from the volume")
		port, err := n.Port(8080)
		if err != nil {
			t.Fatal(err)
		}
		if page := command(t, exec.Command("curl", "-sS", "--max-time", "120", fmt.Sprintf("http://127.0.0.1:%d/", port))); page != "from the volume\n" {
			t.Errorf("the container serves %q", page)
		}
		n.Want("cat /proc/cmdline; nodectl status", `(?s)consoleblank=60.*corebox\.esp=.*kernel arguments: with consoleblank=60$`)
		guestCommand(t, config, "guest-network-get-interfaces", proxmoxAddress)
	}
	check()

	l.Promote("1.1.0")
	l.Add("1.2.0", "1.1.0", lab.Breaking("boxd.service"))
	n.Blessed("1.1.0")
	n.Await("updatectl history", `(?s)slot B, from a delta.*1\.1\.0 +completed`)
	check()

	l.Promote("1.2.0")
	n.Expect(`this version is not healthy: rebooting into the previous one`)
	n.Blessed("1.1.0")
	n.Await("updatectl status", `1\.2\.0 was rejected`)
	check()
	n.Want("systemctl --failed --no-legend --plain", "^$")
}
