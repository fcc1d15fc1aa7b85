//go:build full

package vm_test

import (
	"crypto/sha256"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/scripts/vm"
)

// TestProgramsThatPeopleBring runs programs and scripts that were not made for corebox.
func TestProgramsThatPeopleBring(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	gather := exec.Command("sh", "-ec", `peers=$(../../unpack-debian programs ripgrep prometheus-node-exporter)
		node=$(../../unpack-debian nodejs nodejs/bookworm libnode108/bookworm libbrotli1 libc-ares2 libicu72 libnghttp2-14 libssl3 libuv1 \
			node-acorn node-cjs-module-lexer node-undici)
		cd "$1"; mkdir disk mirror; cp -a "$peers/usr/bin/rg" /usr/bin/busybox "$node"/usr/* disk; mkfs.erofs --quiet programs.erofs disk
		tar czf mirror/agent.tar.gz --transform s/.*/agent-1.0/ -C "$peers/usr/bin" prometheus-node-exporter`, "sh", dir)
	if out, err := gather.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	archive, err := os.ReadFile(dir + "/mirror/agent.tar.gz")
	if err != nil {
		t.Fatal(err)
	}
	writeConfig(t, dir+"/mirror/sums", fmt.Sprintf("%x  agent.tar.gz\n", sha256.Sum256(archive)))
	writeConfig(t, dir+"/mirror/latest", `{"tag_name": "v1.0"}`)
	mirror := httptest.NewServer(http.FileServer(http.Dir(dir + "/mirror")))
	defer mirror.Close()
	n := boot(t, vm.Config{
		Memory: 1536, DiskSize: "8G", Ports: map[int]int{2376: 0}, Servers: map[int]int{80: mirror.Listener.Addr().(*net.TCPAddr).Port},
		Cmdline: "systemd.default_timeout_start_sec=20min", // for a busy host without KVM
		Args:    []string{"-drive", "if=none,format=raw,readonly=on,id=programs,file=" + dir + "/programs.erofs", "-device", "virtio-blk-pci,drive=programs,serial=programs"},
	})
	n.run("sudo sh -ec 'mkdir /mnt/programs; mount -o ro /dev/disk/by-id/virtio-programs /mnt/programs'")

	t.Run("Rust", func(t *testing.T) {
		n.in(t).prints(`cd /mnt/programs; mountpoint . && ldd rg | grep -o 'not found\|/libgcc_s'; ./rg -o '^core' /etc/passwd`,
			". is a mountpoint\n/libgcc_s\ncore")
	})
	// Debian's build brings libraries of its own, but not libstdc++, and wants files in /usr/share.
	t.Run("Node.js", func(t *testing.T) {
		n.in(t).prints(`cd /mnt/programs; own=LD_LIBRARY_PATH=$(echo $PWD/lib/*-gnu); env $own ldd bin/node | grep -o 'not found\|/libstdc++'
			systemd-run -q --wait --pipe --uid=core -E $own -p BindReadOnlyPaths=$PWD/share:/usr/share \
				$PWD/bin/node -e 'console.log(require("os").userInfo().username)'`, "/libstdc++\ncore")
	})
	t.Run("libssh2", func(t *testing.T) { n.in(t).copyWithCurl() })
	t.Run("su", func(t *testing.T) {
		n.in(t).prints(`su -c 'id -un'; sudo useradd -m guest; su - guest -c 'id -un'; su guest -c 'su -c id' 2>/dev/null || echo refused`,
			"root\nguest\nrefused")
	})
	t.Run("timedatectl", func(t *testing.T) {
		n.in(t).prints(`sudo timedatectl set-timezone Asia/Tokyo; date +%Z
			for on in false true; do sudo timedatectl set-ntp $on; timedatectl show -p NTP; done`, "JST\nNTP=no\nNTP=yes")
	})
	t.Run("NoNewPrivileges", func(t *testing.T) {
		n.in(t).prints(`for flag in no yes; do
			systemd-run -q --wait --pipe --uid=core -p NoNewPrivileges=$flag sh -c 'sudo id -un; systemd-run -q --wait true && echo started' 2>&1 |
				grep -o '^root\|^started\|no new privileges\|Access denied'
			done`, "root\nstarted\nno new privileges\nAccess denied")
	})
	t.Run("installer", func(t *testing.T) {
		n.in(t).runScript("testdata/programs/install-agent.sh", "sudo bash -s -- --mirror http://"+vm.HostAddress, "installed 1.0\nnode_load1")
	})
	t.Run("Kamal", func(t *testing.T) { n.in(t).deployAsKamal() })

	// scripts/box/peers/build provides these clients.
	n.container()
	n.page(t)
	t.Run("crictl", func(t *testing.T) { n.in(t).pod(t) })
	t.Run("docker from outside", func(t *testing.T) { n.in(t).outside(t) })
}

func (n *node) deployAsKamal() {
	port, err := n.Port(22)
	if err != nil {
		n.t.Fatal(err)
	}
	ruby := exec.CommandContext(n.t.Context(), "ruby", "testdata/programs/kamal.rb", fmt.Sprint(port), n.key)
	ruby.Stderr = n.t.Output()
	const want = "already exists\ndeploying\n600\nv1\nrunning\nserving v1\napp-web-v1\n0\n[ops] booted v1\n"
	if out, err := ruby.Output(); err != nil || string(out) != want {
		n.t.Errorf("%v\n%s\nwant\n%s", err, out, want)
	}
}

func (n *node) runScript(file, command, want string) {
	script, err := os.ReadFile(file)
	if err != nil {
		n.t.Fatal(err)
	}
	if got := strings.TrimSpace(string(n.pipe(script, command))); got != want {
		n.t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// copyWithCurl uses the host's curl, which in Debian 12 has libssh2 1.10.
func (n *node) copyWithCurl() {
	port, err := n.Port(22)
	if err != nil {
		n.t.Fatal(err)
	}
	curl := exec.CommandContext(n.t.Context(), "sh", "-ec", `echo there and back | curl "$@" -T -; curl "$@"`, "sh",
		"-sSk", "-u", "core:", "--key", n.key, "--pubkey", n.key+".pub", fmt.Sprintf("sftp://127.0.0.1:%d/~/note", port))
	if out, err := curl.CombinedOutput(); err != nil || string(out) != "there and back\n" {
		n.t.Errorf("%v\n%s", err, out)
	}
}
