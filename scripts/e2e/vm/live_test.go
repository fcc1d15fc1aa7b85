//go:build full

package vm_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/node/installer"
	"github.com/corebox-os/corebox/pkg/node/liveimage"
	"github.com/corebox-os/corebox/scripts/vm"
)

const (
	liveConfig = "#cloud-config\nwrite_files: [{path: /etc/note, content: from the config}]\n"
	liveURL    = "http://" + vm.HostAddress + "/rack/"
)

// prepareLive runs `corebox live` on the ISO of the development image, and returns the path of the result.
func prepareLive(t *testing.T, verb string, options ...string) string {
	t.Helper()
	result := filepath.Join(t.TempDir(), "live."+verb)
	command(t, exec.Command(build+"/corebox", append([]string{"live", verb, builtImage(t, "corebox.iso"), result}, options...)...))
	return result
}

func liveConfigFile(t *testing.T) string {
	return writeConfig(t, filepath.Join(t.TempDir(), "node.yaml"), liveConfig)
}

// sparseDisk returns a disk image that begins with text.
func sparseDisk(t *testing.T, gibibytes int64, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "disk")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(name, gibibytes<<30); err != nil {
		t.Fatal(err)
	}
	return name
}

// Both come first in the boot order.
func asCD(iso string) []string {
	return []string{"-drive", "if=none,id=live,format=raw,media=cdrom,file=" + iso, "-device", "ide-cd,drive=live,bootindex=0"}
}

func asStick(iso string) []string {
	return []string{"-drive", "if=none,id=live,format=raw,file=" + iso, "-device", "qemu-xhci", "-device", "usb-storage,drive=live,bootindex=0"}
}

// bootNetwork returns a network whose DHCP server names a boot file, and on which a handler is the
// HTTP server at vm.HostAddress. The card comes after the disk in the boot order.
func bootNetwork(t *testing.T, handler http.Handler, bootFile, cardOptions string) []string {
	server := httptest.NewServer(handler)
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	forward := fmt.Sprintf("guestfwd=tcp:%s:80-cmd:socat -lf /dev/null -t 600 FD:0,,shut-down TCP:127.0.0.1:%d", vm.HostAddress, server.Listener.Addr().(*net.TCPAddr).Port)
	return []string{
		"-netdev", "user,id=boot,restrict=on,hostfwd=tcp:127.0.0.1:0-:22,bootfile=" + liveURL + bootFile + "," + forward,
		"-device", "virtio-net-pci,netdev=boot,bootindex=2" + cardOptions,
		"-fw_cfg", "name=opt/org.tianocore/IPv4PXESupport,string=n", "-fw_cfg", "name=opt/org.tianocore/IPv6PXESupport,string=n",
	}
}

// isLive checks a healthy node that runs from a medium with liveConfig.
func (n *node) isLive() {
	n.t.Helper()
	for line, want := range map[string]string{
		"cat /etc/note":                             "^from the config$",
		"nodectl status":                            "nothing persists",
		"cat /run/issue.d/* /run/motd.d/*":          "(?s)nothing persists.*nothing persists",
		"become nodectl health":                     `^\d+ of \d+ health checks passed$`,
		"systemctl --failed --no-legend":            "^$",
		"become updatectl status || true":           "a live node does not update",
		"become nodectl scrub":                      "verified",
		"kvctl put /a b":                            "OK",
		"grep -c '^/dev/[sv]' /proc/mounts || true": "^0$",
	} {
		expectAll(n.t, n.run(line), want)
	}
}

// TestLiveISOInstalls leaves the CD first in the boot order of a BIOS, and cuts the power on the way.
// TestLiveISOInstallsAMirror has UEFI.
func TestLiveISOInstalls(t *testing.T) {
	t.Parallel()
	iso := prepareLive(t, "iso", "--config", liveConfigFile(t), "--install", "size>=5G,erase")
	n := start(t, vm.Config{Image: sparseDisk(t, 6, "old data"), BIOS: true, Args: asCD(iso)})
	n.expect(`installing to vda \(6.0G\): unrecognised data`)
	n.expect("reading it back")
	n.PowerCut()
	n.powerOn()
	n.expect(`installing to vda \(6.0G\): an unfinished installation`)
	n.expect("corebox is installed on /dev/vda; rebooting")
	n.up()
	expectAll(t, n.run("cat /etc/note; grep ' /var ' /proc/mounts"), "^from the config/dev/vda6 ")
}

// TestLiveISOBoots covers the remaining pair of firmware and medium, up to the end of init.
func TestLiveISOBoots(t *testing.T) {
	t.Parallel()
	iso := prepareLive(t, "iso", "--kernel-argument", "corebox.break=switch")
	n := start(t, vm.Config{Image: sparseDisk(t, 4, ""), BIOS: true, Args: asStick(iso)})
	n.expect(`copying corebox \S+ from /dev/sda into memory`)
	n.expect(`a shell before the step "switch"`)
}

// TestLiveIPXE fails to install, and stays up to say why.
func TestLiveIPXE(t *testing.T) {
	t.Parallel()
	dir := prepareLive(t, "netboot", "--url", liveURL, "--config", liveConfigFile(t), "--install", "auto")
	files := http.StripPrefix("/rack/", http.FileServer(http.Dir(dir)))
	n := start(t, vm.Config{Image: sparseDisk(t, 4, "precious"), BIOS: true, Network: bootNetwork(t, files, liveimage.Script, "")})
	n.expect("every disk that matches holds data")
	n.expect(`Reached target .*multi-user\.target`)
	output := n.run("become head -c 8 /dev/vda; test ! -e /etc/note && ! become nodectl health")
	expectAll(t, output, "^precious", "The unattended installation has failed")
}

// A troubledServer serves a live boot, and spoils the first downloads of the root.
type troubledServer struct {
	files   *liveimage.Files
	boot    liveimage.Boot
	roots   atomic.Int32
	resumed atomic.Bool
	reports chan installer.Report
}

func (s *troubledServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch name := path.Base(r.URL.Path); name {
	case "config":
		_, _ = io.WriteString(w, liveConfig)
	case "report":
		var report installer.Report
		_ = json.NewDecoder(r.Body).Decode(&report) // the test compares it
		s.reports <- report
	default:
		file, err := s.files.Open(name, s.boot)
		if err != nil {
			http.NotFound(w, r)
		} else if name != "root.erofs" || !s.spoil(w, r) {
			http.ServeContent(w, r, name, time.Time{}, file)
		}
	}
}

func (s *troubledServer) spoil(w http.ResponseWriter, r *http.Request) bool {
	switch s.roots.Add(1) {
	case 1: // a wrong start, and then a stall
		w.(http.Flusher).Flush()
		_, _ = w.Write(bytes.Repeat([]byte{1}, 1<<20))
		<-r.Context().Done()
		return true
	case 2:
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	case 3:
		s.resumed.Store(r.Header.Get("Range") != "")
	}
	return false
}

// TestLiveHTTPBoot installs by UEFI HTTP boot, to the one disk of three that the rule allows.
func TestLiveHTTPBoot(t *testing.T) {
	t.Parallel()
	files, err := liveimage.Open(prepareLive(t, "netboot"))
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	server := &troubledServer{files: files, reports: make(chan installer.Report, 10)}
	server.boot = liveimage.Boot{ConfigURL: liveURL + "config", ReportURL: liveURL + "report", Install: "serial=system-*"} // DHCP tells the directory
	var disks []string
	for _, d := range [][2]string{{"system-used", "precious"}, {"system-free", ""}} {
		disks = append(disks, "-drive", "if=none,format=raw,id="+d[0]+",file="+sparseDisk(t, 5, d[1]), "-device", "scsi-hd,drive="+d[0]+",serial="+d[0])
	}
	// OVMF knows only devices in the boot order, and those come after the card.
	disks[len(disks)-1] += ",bootindex=3"
	n := start(t, vm.Config{Image: sparseDisk(t, 4, ""), Controller: "virtio-scsi-pci", Args: disks, Network: bootNetwork(t, server, liveimage.EFI, ",romfile=")})
	n.expect("the transfer has stalled")
	n.expect("HTTP status 503")
	n.expect("does not have the expected root hash.*downloading again")
	device := n.expect(`corebox is installed on (\S+); rebooting`)[1]
	if report := <-server.reports; report != (installer.Report{Status: installer.StatusInstalled, Disk: device}) || !server.resumed.Load() {
		t.Errorf("the report is %+v; the download was resumed: %v", report, server.resumed.Load())
	}
	n.expect(`BdsDxe: starting Boot\w+ "corebox"`)
	n.up()
	output := n.run("cat /etc/note; echo; lsblk -rno NAME,SERIAL")
	expectAll(t, output, "^from the config\n", `(?m)^sd. system-free\nsd.1\b`)
	if strings.Count(output, "6 ") > 1 || strings.Contains(output, "vda1") {
		t.Errorf("another disk has partitions:\n%s", output)
	}
}
