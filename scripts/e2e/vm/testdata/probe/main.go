// Probe stands in for systemd in the tests of init: it prints what init has left it, keeps
// a file on STATE and switches the machine off.
package main

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"github.com/corebox-os/corebox/pkg/disk/quota"
)

// limited is a folder for the layers of a container, which may write half of what fill does.
const limited = "/var/limited"

func main() {
	if os.Args[0] == "fill" {
		check(os.WriteFile(limited+"/lower/large", make([]byte, 8<<20), 0o600))
		return
	}
	if console, err := os.OpenFile("/dev/console", os.O_RDWR, 0); err == nil {
		os.Stdout = console
	}
	for _, file := range []string{"/proc/mounts", "/etc/hostname", "/etc/below", "/etc/machine-id", "/run/corebox/state-lost", "/var/kept"} {
		text, err := os.ReadFile(file)
		if err != nil {
			fmt.Printf("probe: %v\r\n", err)
			continue
		}
		fmt.Printf("probe: %s: %s\r\n", file, text)
	}
	var stat syscall.Statfs_t
	syscall.Statfs("/var", &stat)
	fmt.Printf("probe: /var has %d MiB\r\n", int64(stat.Blocks)*stat.Bsize>>20)
	check(os.MkdirAll("/var/lib/corebox/etc", 0o755))
	check(os.WriteFile("/var/lib/corebox/etc/hostname", []byte("stored\n"), 0o600))
	check(os.WriteFile("/var/kept", []byte("yes\n"), 0o600))
	for _, dir := range []string{"", "/lower", "/upper", "/work"} {
		check(os.Mkdir(limited+dir, 0o777))
	}
	check(quota.Limit(7, 4<<20, limited+"/upper", limited+"/work"))
	check(syscall.Mount("overlay", limited+"/lower", "overlay", 0, "lowerdir="+limited+"/lower,upperdir="+limited+"/upper,workdir="+limited+"/work"))
	check(os.Chmod(limited+"/lower", 0o777))
	fill := &exec.Cmd{Path: "/sbin/init", Args: []string{"fill"}, Stdout: os.Stdout, SysProcAttr: &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 1, Gid: 1}}} // root has no limits
	check(fill.Run())
	check(syscall.Unmount(limited+"/lower", 0))
	used, err := quota.Used(7, limited)
	fmt.Printf("probe: %d of 8 MiB, %v\r\n", used>>20, err)
	check(os.RemoveAll(limited))
	check(syscall.Unmount("/etc", 0))
	check(syscall.Unmount("/var", 0))
	fmt.Print("probe: done\r\n")
	check(syscall.Reboot(syscall.LINUX_REBOOT_CMD_POWER_OFF))
}

func check(err error) {
	if err != nil {
		fmt.Printf("probe: %v\r\n", err)
	}
}
