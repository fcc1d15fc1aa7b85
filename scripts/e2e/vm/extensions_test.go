//go:build full

package vm_test

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/scripts/image/debian"
	"github.com/corebox-os/corebox/scripts/update/lab"
	"github.com/corebox-os/corebox/scripts/vm"
)

// ZFS takes a quarter of an hour of CPU time for each kernel.
var zfsKernels = flag.Int("extensions.zfs", 1, "TestExtensions: compile ZFS for `N` kernels: 0 leaves it out, and with 1 it comes with the update")

const iqn = "iqn.2026-01.com.example:disk"

// startTarget serves a disk by iSCSI on loopback, and returns the port.
func startTarget(t *testing.T) int {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	port := listener.Addr().(*net.TCPAddr).Port
	require.NoError(t, listener.Close())
	disk, _ := blankDisk(t, "lun", 320<<20, "")
	environment := append(os.Environ(), "TGT_IPC_SOCKET="+filepath.Join(t.TempDir(), "tgt"))
	daemon := exec.CommandContext(t.Context(), "tgtd", "-f", "--iscsi", "portal=127.0.0.1:"+strconv.Itoa(port))
	daemon.Env = environment
	require.NoError(t, daemon.Start())
	t.Cleanup(func() { _ = daemon.Wait() }) // it is killed
	administer := func(args ...string) error {
		cmd := exec.Command("tgtadm", append([]string{"--lld", "iscsi", "--tid", "1"}, args...)...)
		cmd.Env = environment
		return cmd.Run()
	}
	require.Eventually(t, func() bool { return administer("--mode", "target", "--op", "new", "-T", iqn) == nil }, time.Minute, 200*time.Millisecond)
	require.NoError(t, administer("--mode", "logicalunit", "--op", "new", "--lun", "1", "-b", disk))
	require.NoError(t, administer("--mode", "target", "--op", "bind", "-I", "ALL"))
	return port
}

// olderKernelLock returns the lock with the kernel of Debian's last point release.
func olderKernelLock(t *testing.T) string {
	lock, err := debian.ReadLock("../../../" + debian.LockFile(arch.AMD64))
	require.NoError(t, err)
	dir, err := filepath.Abs(build)
	require.NoError(t, err)
	_, err = debian.ArchiveIn(dir, arch.AMD64).Current("linux-image-amd64") // reads the lists
	require.NoError(t, err)
	show := func(name, field string) string {
		text := command(t, exec.Command("apt-cache", "-c", dir+"/apt/apt.conf", "show", name))
		return regexp.MustCompile(`(?m)^` + field + `: (\S+)`).FindStringSubmatch(text)[1]
	}
	kernel := show("linux-image-amd64/"+debian.Suite, "Depends")
	abi := strings.TrimSuffix(strings.TrimPrefix(kernel, "linux-image-"), "-amd64")
	older := slices.Clone(lock)
	for i, p := range lock {
		if p.Via != "" {
			name := strings.NewReplacer("linux-image-amd64", kernel, "ABI", abi).Replace(p.Via)
			older[i] = debian.Package{Name: name, Version: show(name, "Version"), SHA256: show(name, "SHA256"), Via: p.Via}
		}
	}
	require.NotEqual(t, lock, older, "Debian has no older kernel than the lock's until its next security update")
	file := filepath.Join(t.TempDir(), "packages.lock")
	require.NoError(t, debian.WriteLock(file, "", older))
	return file
}

// An extendedNode appends a line to a file on each of its extensions' disks in every boot.
type extendedNode struct {
	*lab.Node
	t            *testing.T
	volume, pool []string // the lines that they have
}

func (n *extendedNode) explainFailure() {
	if n.t.Failed() {
		n.t.Log(n.Try(nil, "updatectl extension list || true; journalctl -b -1 -n 100 || true; journalctl -b -n 400"))
	}
}

func (n *extendedNode) createVolume() {
	n.Run(fmt.Sprintf(`iscsiadm -m node -o new -T %s -p %s
iscsiadm -m node -T %[1]s -o update -n node.startup -v automatic
iscsiadm -m node --login
timeout 600 sh -c 'until test -b /dev/sda; do sleep 1; done'
vgcreate san /dev/sda
lvcreate -n data -L 256M san
mkfs.ext4 -q /dev/san/data
mkdir /mnt/san`, iqn, vm.HostAddress))
}

// works finds all that earlier boots wrote. It leaves the volume mounted, and the shutdown
// has to unmount it before it logs out: otherwise the next mount recovers the journal.
func (n *extendedNode) works(line string, withZFS bool) {
	n.t.Helper()
	n.volume = append(n.volume, line)
	n.Await("ls /dev/san/data", "")
	n.Want("mount /dev/san/data /mnt/san; dmesg | grep 'EXT4-fs (dm-.*recover' || true; echo "+line+" >>/mnt/san/log; cat /mnt/san/log", "^"+strings.Join(n.volume, "\n")+"$")
	if withZFS {
		if n.pool == nil {
			n.Run("zpool create -m /mnt/tank tank /dev/disk/by-id/virtio-pool")
		}
		n.pool = append(n.pool, line)
		n.Want("grep -q '^tank /mnt/tank zfs ' /proc/mounts; echo "+line+" >>/mnt/tank/log; cat /mnt/tank/log", "^"+strings.Join(n.pool, "\n")+"$")
		n.Want("updatectl boot check-extensions; systemctl --failed --no-legend; insmod /usr/lib/corebox/modules/spl.ko || true", "^insmod: .*(not permitted|ey was rejected)")
	}
	n.t.Log(line, n.Want("uname -r; cat /sys/kernel/security/lockdown", `\[integrity\]`))
}

// TestExtensions takes a node with Secure Boot, whose config names iSCSI and ZFS, through an update to
// a new kernel, which has to wait for an image, and through a fallback from a release that damages one.
func TestExtensions(t *testing.T) {
	t.Parallel()
	updateWithExtensions(t, *zfsKernels)
}

func updateWithExtensions(t *testing.T, zfsKernels int) {
	const damage = "echo >>/run/extensions/corebox-iscsi.raw; sync"
	namesWith := func(kernels int) string {
		if zfsKernels < kernels {
			return "iscsi"
		}
		return "iscsi zfs"
	}
	l, image := lab.New(t, "../../.."), filepath.Join(t.TempDir(), "signed.raw")
	l.Production, l.Extensions, l.Lock = true, namesWith(2), olderKernelLock(t)
	l.AddSigned("1.0.0", nil, "--channel", "stable", "--disk", image)
	l.Extensions, l.Lock = namesWith(1), ""
	l.AddSigned("1.1.0", nil, "--deltas", "0")
	bad := lab.Breaking("kvd.service")
	bad["usr/lib/damage"] = damage
	bad["usr/lib/systemd/system/kvd.service.d/damage.conf"] = "[Unit]\nAfter=corebox-extensions.service\n[Service]\nExecStartPre=+/usr/bin/sh /usr/lib/damage\n"
	l.AddSigned("1.2.0", bad, "--deltas", "1")

	port := startTarget(t)
	_, pool := blankDisk(t, "pool", 256<<20, "")
	n := &extendedNode{t: t, Node: l.StartOn(image, func(key string) vm.Config {
		config := fmt.Sprintf("#cloud-config\nssh_authorized_keys: [%s]\nwrite_files: [{path: /etc/corebox/extensions.d/storage.conf, content: %s}]\n", key, namesWith(1))
		return vm.Config{
			SecureBoot: true, Servers: map[int]int{3260: port},
			Args: slices.Concat(pool, fwCfg(writeConfig(t, filepath.Join(t.TempDir(), "config"), config))),
		}
	})}
	defer n.explainFailure()
	n.Blessed("1.0.0")
	n.Await("systemctl is-active open-iscsi; updatectl extension list", "iscsi +merged")
	n.createVolume()
	n.works("first", zfsKernels > 1)
	firstKernel := n.Run(damage + "; uname -r") // the releases share this image

	files := filepath.Join(l.Repository(), "files")
	require.NoError(t, os.Rename(files, files+".away"))
	l.Promote("1.1.0")
	t.Log(n.Await("updatectl status", `(?s)waiting.*1\.1\.0 needs the extension iscsi: cannot download`))
	require.NoError(t, os.Rename(files+".away", files))
	n.Blessed("1.1.0")
	require.NotContains(t, n.Run("journalctl -b -u systemd-sysext"), "cannot use", "it has booted without an image")
	require.NotEqual(t, firstKernel, n.Run("uname -r"))
	n.works("updated", zfsKernels > 0)

	l.Promote("1.2.0")
	n.Expect(`this version is not healthy: rebooting into the previous one`)
	n.Blessed("1.1.0")
	n.Want("journalctl -b -u systemd-sysext", "cannot use the extension iscsi yet: its image does not have the hash")
	n.works("fallen-back", zfsKernels > 0)
}

// TestExtensionsFromISO has no repository. It uses extensions on a live node, installs from there, and
// goes on without the medium.
func TestExtensionsFromISO(t *testing.T) {
	t.Parallel()
	const config = liveConfig + "packages: [open-iscsi]\nruncmd: ['iscsiadm --version >/run/said']\n"
	dir := t.TempDir()
	builder := exec.Command("go", "run", "./scripts/image", "-dev", "-out", "build/live-extensions", "-formats", "iso", "-extensions", "iscsi,modules,network")
	builder.Dir = "../../.."
	command(t, builder)
	iso, file := filepath.Join(dir, "node.iso"), writeConfig(t, filepath.Join(dir, "node.yaml"), config)
	command(t, exec.Command(build+"/corebox", "live", "iso", "--config", file, build+"/live-extensions/corebox.iso", iso))
	_, volume := blankDisk(t, "volume", 64<<20, "")
	hardware := slices.Concat(volume, []string{"-device", "pvpanic-pci"})
	n := start(t, vm.Config{Image: sparseDisk(t, 4, ""), Memory: 1536, Args: slices.Concat(asCD(iso), hardware)})
	check := func(script, want string) {
		t.Helper()
		output, err := n.try("become sh -ec '" + script + "'")
		if err != nil || !regexp.MustCompile(want).MatchString(output) {
			t.Errorf("%s: %v, want %q:\n%s", script, err, want, output)
			t.Log(n.try("become journalctl -n 40 --no-pager"))
		}
	}
	n.expect(`Reached target .*[^-]boot-complete\.target`)
	n.isLive()
	check("cat /run/said; updatectl extension list; lsmod | grep -c pvpanic || true", `(?s)^iscsiadm version.*iscsi +merged.*modules +available.*\n0\s*$`)
	check("updatectl extension add modules network; udevadm settle; modprobe hfsplus; : </dev/uinput; lsmod", `(?s)uinput.*hfsplus.*pvpanic_pci`)
	check("iptables -N mine; iptables -A mine -p tcp -m multiport --dports 1,2 -j DROP; nft list ruleset; wg genkey | wg pubkey; openssl version", `(?s)chain mine.*=\nOpenSSL`)
	check("updatectl extension remove network; command -v nft || echo gone; updatectl extension remove iscsi || true", `(?s)^gone.*cloud-config-iscsi.conf names it`)
	check("vgcreate vg /dev/disk/by-id/virtio-volume; lvcreate -n data -L 16M vg; echo precious >/dev/vg/data; sync; systemctl start iscsid; grep -q ^InitiatorName=iqn /etc/iscsi/initiatorname.iscsi; systemctl --failed --no-legend", `created\.\s*$`)
	check("corebox install --disk /dev/$(lsblk -dno NAME,SIZE | sed -n s/\\ *4G//p) --config /run/corebox/live/config", "now holds corebox")

	n.PowerCut()
	installed := filepath.Join(dir, "installed.raw")
	command(t, exec.Command("qemu-img", "convert", "-O", "raw", n.Disk, installed))
	n = boot(t, vm.Config{Image: installed, Args: hardware})
	check("updatectl extension list; udevadm settle; head -n 1 /dev/vg/data; systemctl --failed --no-legend", `(?s)iscsi +merged.*\nprecious\s*$`)

	const group = "echo \"#cloud-config\npackages: [%s]\" | nodectl group set tools -f - --selector role=web --settle 1s --timeout 20m"
	check("nodectl init --label role=web; "+fmt.Sprintf(group, "nftables")+"; nft --version", `(?s)is on 1 of 1 nodes.*nftables v`)
	check("nodectl group delete tools; updatectl extension list", `(?s)iscsi +merged.*network +available`)
}
