//go:build full

package vm_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/vm"
)

// A segment is an Ethernet bridge in a network namespace, with dnsmasq as the site's DHCP server.
// Host N has the MAC address labMAC(N), and gets labAddress(N). The test itself is host 1.
type segment struct {
	t   *testing.T
	dir string
}

func labMAC(n int) string     { return fmt.Sprintf("52:54:00:00:00:%02d", n) }
func labUUID(n int) string    { return fmt.Sprintf("00112233-4455-6677-8899-0000000000%02d", n) }
func labAddress(n int) string { return fmt.Sprintf("10.77.0.%d", n) }

// inLab runs the test again in a new network namespace, and calls body there.
func inLab(t *testing.T, body func(segment)) {
	const marker = "COREBOX_TEST_IN_LAB"
	if os.Getenv(marker) == "" {
		need.Root(t)
		again := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.timeout=90m", "-test.run=^"+t.Name()+"$/"+subtests())
		again.Env = append(os.Environ(), marker+"=1")
		again.Stdout, again.Stderr = t.Output(), t.Output()
		// The PID namespace takes the VMs and dnsmasq along, however the test ends.
		again.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL}
		if err := again.Run(); err != nil {
			t.Fatal(err)
		}
		return
	}
	l := segment{t, t.TempDir()}
	l.sh("ip link set lo up; ip link add lab0 type bridge; ip address add " + labAddress(1) + "/24 dev lab0; ip link set lab0 address " + labMAC(1) + " up")
	l.sh("ssh-keygen -q -t ed25519 -N '' -f key; truncate -s 4G blank.raw")
	dnsmasq := []string{
		"dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--port=0", "--no-ping", "--dhcp-ignore-clid", "--leasefile-ro", "--interface=site1", "--bind-interfaces",
		"--dhcp-range=10.77.0.100,10.77.0.200,1h", "--dhcp-option=option:router",
	}
	for n := 2; n < 40; n++ {
		dnsmasq = append(dnsmasq, "--dhcp-host="+labMAC(n)+","+labAddress(n))
	}
	// dnsmasq gets a namespace of its own, as it would have a host of its own.
	const site = `ip link add site1 type veth peer name site0 netns 1 && ip address add 10.77.0.254/24 dev site1 && ip link set site1 up && exec "$@"`
	l.background("dnsmasq", append([]string{"unshare", "--net", "sh", "-c", site, "sh"}, dnsmasq...)...)
	l.await("dnsmasq-dhcp: DHCP", "cat dnsmasq.log")
	l.sh("ip link set site0 master lab0 up")
	body(l)
}

// subtests returns the part of -test.run after the test's name.
func subtests() string {
	for _, arg := range os.Args {
		if pattern, found := strings.CutPrefix(arg, "-test.run="); found {
			_, rest, _ := strings.Cut(pattern, "/")
			return rest
		}
	}
	return ""
}

func (l segment) in(t *testing.T) segment { return segment{t, l.dir} }

func (l segment) command(args ...string) *exec.Cmd {
	built, err := filepath.Abs(build)
	if err != nil {
		l.t.Fatal(err)
	}
	cmd := exec.CommandContext(l.t.Context(), args[0], args[1:]...)
	cmd.Dir, cmd.Env = l.dir, append(os.Environ(), "BUILD="+built)
	return cmd
}

// labShell has `netboot`, which is the laptop's, and `on N COMMAND`, which runs on host N.
const labShell = `netboot() { verb=$1; shift; "$BUILD/corebox" nodectl netboot "$verb" --dir approvals "$@"; }
on() { n=$1; shift; ssh -F none -i key -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR "core@10.77.0.$n" "$@"; }
`

func (l segment) sh(script string) string {
	l.t.Helper()
	return command(l.t, l.command("sh", "-ec", labShell+script))
}

// await repeats a script until its output matches.
func (l segment) await(pattern, script string) {
	l.t.Helper()
	for deadline := time.Now().Add(20 * time.Minute); ; {
		began := time.Now()
		output, _ := l.command("sh", "-c", labShell+script).CombinedOutput() // a failure does not match
		if regexp.MustCompile(pattern).Match(output) {
			return
		}
		if time.Now().After(deadline) {
			l.t.Fatalf("%s never printed %q; at last it printed:\n%s", script, pattern, output)
		}
		time.Sleep(time.Second/2 + min(3*time.Since(began), 15*time.Second)) // asking a VM takes from its CPU time
	}
}

// background runs a program until the test ends, with its output in NAME.log.
func (l segment) background(name string, args ...string) {
	path := filepath.Join(l.dir, name+".log")
	log, err := os.Create(path)
	if err != nil {
		l.t.Fatal(err)
	}
	cmd := l.command(args...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() {
		_ = cmd.Wait() // the test's context has killed it
		_ = log.Close()
		text, _ := os.ReadFile(path)
		if l.t.Failed() {
			l.t.Logf("%s:\n%s", name, text)
		}
	})
}

// serveRelease makes the test a laptop that serves the build.
func (l segment) serveRelease() {
	if _, err := os.Stat(build + "/netboot"); err != nil {
		l.t.Fatalf("%v; run 'make image DEV=-dev'", err)
	}
	l.background("server", "sh", "-c", `exec "$BUILD/corebox" nodectl netboot serve --dir approvals --interface lab0 --release "$BUILD/netboot"`)
	l.await("msg=serving", "cat server.log")
	l.sh(`printf '#cloud-config\nssh_authorized_keys: ["%s"]\n' "$(cat key.pub)" > node.yaml`)
}

// plug connects host N to the segment. card has more properties of its network card.
func (l segment) plug(n int, card string, config vm.Config) vm.Config {
	tap := fmt.Sprint("tap", n)
	l.sh("ip tuntap add " + tap + " mode tap; ip link set " + tap + " master lab0 up")
	config.Network = []string{
		"-netdev", "tap,id=lab,script=no,downscript=no,ifname=" + tap,
		"-device", "virtio-net-pci,netdev=lab,mac=" + labMAC(n) + card,
	}
	config.Args = append(config.Args, "-uuid", labUUID(n))
	return config
}

// The firmware of a blank host.
type labFirmware string

const (
	uefiPXE  labFirmware = "UEFI PXE"
	uefiHTTP labFirmware = "UEFI HTTP"
	uefiIPXE labFirmware = "UEFI iPXE"
	biosIPXE labFirmware = "BIOS iPXE"
)

// blank switches on a host with an empty disk, and with the network FIRST in its boot order. It
// is given no config, credential or kernel argument.
func (l segment) blank(n int, firmware labFirmware) *node {
	l.t.Helper()
	config := vm.Config{Image: filepath.Join(l.dir, "blank.raw"), Dir: l.t.TempDir(), Memory: 1280, BIOS: firmware == biosIPXE}
	without := func(stacks ...string) {
		for _, stack := range stacks {
			config.Args = append(config.Args, "-fw_cfg", "name=opt/org.tianocore/"+stack+",string=n")
		}
	}
	card := ",bootindex=0"
	switch firmware {
	case uefiPXE:
		card += ",romfile="
		without("IPv6PXESupport")
	case uefiHTTP:
		card += ",romfile="
		without("IPv4PXESupport", "IPv6PXESupport")
	case uefiIPXE: // the card's ROM has only a driver for UEFI
		card = ""
		config.Args = append(config.Args, "-kernel", "/usr/lib/ipxe/ipxe.efi") // snponly.efi uses only a card that loaded it
	case biosIPXE:
		config.Args = append(config.Args, "-machine", "graphics=off") // for its messages on the serial port
	}
	logs := filepath.Join(build, "logs")
	if err := os.MkdirAll(logs, 0o755); err != nil {
		l.t.Fatal(err)
	}
	log, err := os.Create(filepath.Join(logs, fmt.Sprintf("%s-%d.log", strings.ReplaceAll(l.t.Name(), "/", "-"), n)))
	if err != nil {
		l.t.Fatal(err)
	}
	config.Log = log
	machine, err := vm.New(l.t.Context(), l.plug(n, card, config))
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() {
		machine.PowerCut()
		_ = log.Close()
		if l.t.Failed() {
			l.t.Logf("the console's log is in %s", log.Name())
		} else {
			_ = os.Remove(log.Name())
		}
	})
	return &node{Machine: machine, t: l.t}
}
