package provision

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/corebox-os/corebox/pkg/disk/blkid"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/testbed/roottest"
)

// A diskNode sees one disk, /dev/sda, which is a loop device.
type diskNode struct {
	*testNode
	host *roottest.Root
	disk *os.File
}

// withDisk runs a test in which the waits for late disks take no time.
func withDisk(t *testing.T, test func(n diskNode)) {
	synctest.Test(t, func(t *testing.T) {
		host := roottest.Enter(t)
		host.Mkdir(filepath.Dir(host.Dir), "/sys/class/block/sda/device") // the first is for t.TempDir
		host.Write("/proc/cmdline", "")
		disk := host.AddLoopDevice("sda", layout.MinDisk)
		test(diskNode{newNode(t), host, disk})
	})
}

func (n diskNode) addInstallation() {
	table := gpt.New(gpt.GUID{1}, layout.MinDisk, 512)
	for i, p := range []gpt.Partition{{Type: gpt.ESP}, {Type: gpt.Root, Name: "ROOT-A"}, {Type: gpt.Var, Name: "STATE"}} {
		p.ID = gpt.GUID{2, byte(i)}
		_, err := table.Add(p, gpt.Align)
		n.must(err)
	}
	n.must(table.Write(n.disk))
}

func (n diskNode) bootLive(rule, config string) error {
	n.write(live.Dir+"/manifest", "")
	n.write("/proc/cmdline", "corebox.install="+rule)
	return n.boot(config)
}

func (n diskNode) hasRebooted() bool { return strings.Contains(n.commands.String(), "reboot.target") }

func TestWhichLiveBootsBeginToInstall(t *testing.T) {
	const begins = "cannot find the running slot" // which this host lacks
	for name, c := range map[string]struct {
		installed    bool
		rule, config string
		want         string
	}{
		"a blank disk":     {false, "auto", butane, begins},
		"no config":        {false, "auto", "", begins},
		"no disk matches":  {false, "name=sdb", butane, "no disk matches"},
		"a refused config": {false, "auto", butane + "misspelt: key", "misspelt"},
		"refused disks":    {false, "auto", butane + "storage: {filesystems: [{device: /dev/disk/by-label/STATE, format: xfs}]}", "the system's partitions"},
		"a refused plan":   {false, "auto", butane + "storage: {files: [{path: /usr/bin/a}]}", "/usr"},
		"an installation":  {true, "erase", butane, "<nil>"},
	} {
		withDisk(t, func(n diskNode) {
			if c.installed {
				n.addInstallation()
			}
			err := n.bootLive(c.rule, c.config)
			got := fmt.Sprint(err)
			if !strings.Contains(got, c.want) || strings.Contains(got, begins) != (c.want == begins) {
				n.t.Errorf("%s: got %s, want %q", name, got, c.want)
			}
			if n.hasRebooted() || n.exists(installFailedCheck) != (err != nil) || n.exists(appliedFile) {
				n.t.Errorf("%s: rebooted: %t; unhealthy: %t; provisioned: %t", name, n.hasRebooted(), n.exists(installFailedCheck), n.exists(appliedFile))
			}
		})
	}
}

func TestInstallationWaitsForLateDisksBeforeItErases(t *testing.T) {
	withDisk(t, func(n diskNode) {
		for _, holdsData := range []bool{false, true} {
			if holdsData {
				_, err := n.disk.WriteAt([]byte("data"), 0)
				n.must(err)
			}
			start := time.Now()
			_ = n.bootLive("erase", butane) // this host has no slot to install
			if waited := time.Since(start); waited < targetQuiet || (waited > targetWait) != holdsData {
				n.t.Errorf("with data: %t; waited %v", holdsData, waited)
			}
		}
	})
}

func TestLiveBootLeadsToAnInstallationOnce(t *testing.T) {
	withDisk(t, func(n diskNode) {
		n.addInstallation()
		n.host.Mkdir(esp.Vars)
		for _, reboots := range []bool{true, true, false} { // a power cut explains one return; after two, the firmware has not obeyed
			n.commands.Reset()
			n.must(n.bootLive("auto", butane))
			if n.hasRebooted() != reboots {
				n.t.Errorf("rebooted: %t\n%s", n.hasRebooted(), &n.log)
			}
		}
	})
}

func TestDisksAreWrittenOnlyIfAllAreAsTheConfigSays(t *testing.T) {
	const storage = butane + "storage: {filesystems: [{device: /dev/sda, format: swap}"
	withDisk(t, func(n diskNode) {
		n.write("/proc/cmdline", "corebox.install=auto") // means nothing unless the boot is live
		holds := func() string {
			content, err := blkid.Probe(n.disk)
			n.must(err)
			return content.Type
		}
		if err := n.boot(storage + ", {device: /dev/sdb, format: swap}]}"); err == nil || holds() != "" {
			n.t.Errorf("with a missing disk: %v; the other holds %q", err, holds())
		}
		n.must(n.boot(storage + "]}"))
		if holds() != "swap" {
			n.t.Errorf("the disk holds %q", holds())
		}
	})
}

func TestWhichNodesRefuseATemplateOrAReset(t *testing.T) {
	const reset, clone = "/var/.corebox-reset", "/var/lib/corebox/clone-requested"
	for obstacle, resets := range map[string]bool{"/etc/harmless": true, stateLost: false, mirror.Dir + "/sdb": false, mirror.Dir: true} {
		n := newNode(t)
		n.write(stateDevice, "")
		n.must(os.MkdirAll(n.path(obstacle), 0o755))
		clones := obstacle == "/etc/harmless"
		if err := n.MakeTemplate(); (err == nil) != clones || n.exists(clone) != clones || strings.Contains(n.commands.String(), "poweroff.target") != clones {
			t.Errorf("a template with %s: %v", obstacle, err)
		}
		if err := n.Reset(false); (err == nil) != resets || n.exists(reset) != resets || strings.Contains(n.commands.String(), "reboot.target") != resets {
			t.Errorf("a reset with %s: %v", obstacle, err)
		}
	}
}

func TestCloneIsNotErasedToEncryptOrMirrorIt(t *testing.T) {
	for _, asked := range []string{byTPM, twoDisks} {
		n, f := withTwoDisks(t, cloneFile)
		if err := n.boot(butane + asked + withAdmin); err == nil || !strings.Contains(n.log.String(), "erases") {
			t.Errorf("%s: %v\n%s", asked, err, &n.log)
		}
		f.expect(t, "")
	}
}

func TestStateIsNotGivenUpForHalfOfWhatIsAsked(t *testing.T) {
	n, f := withTwoDisks(t)
	if err := n.boot(butane + strings.Replace(twoDisks, "{mirror", "{luks: {tpm2: true}, mirror", 1)); err == nil {
		t.Error("STATE is encrypted without an administrator")
	}
	f.expect(t, "")

	f.refusal = errors.New("the disk fails")
	if err := n.boot(butane + twoDisks); err == nil || strings.Contains(n.commands.String(), "reboot") {
		t.Errorf("after a request that has failed: %v\n%s", err, &n.commands)
	}
}

func TestWholeMirrorIsNotMadeAgain(t *testing.T) {
	n, f := withTwoDisks(t)
	n.must(os.MkdirAll(n.path(mirror.Dir), 0o755))
	for member, state := range map[string]string{"sda6": "in_sync", "sdb6": "spare"} {
		n.write("/sys/block/md0/md/dev-"+member+"/state", state)
		n.write("/sys/class/block/"+member, "")
	}
	n.must(n.boot(butane + twoDisks + withAdmin))
	f.expect(t, "")
}

func TestWhichClonesKeepTheirDisks(t *testing.T) {
	for record, keeps := range map[string]bool{`{}`: false, `{"storage":"{}"}`: false, `{"storage":"{\"disks\":[{}]}"}`: true, `damaged`: true} {
		n := newNode(t)
		n.write(appliedFile, record)
		if n.keepsDisks() {
			t.Errorf("%s: the node is no clone", record)
		}
		n.write(cloneFile, "")
		if n.keepsDisks() != keeps {
			t.Errorf("%s: got %t", record, !keeps)
		}
	}
}

func TestFirstBootChecksTheDisksOfAConfig(t *testing.T) {
	var report document.Report
	text := butane + "storage: {filesystems: [{device: /dev/disk/by-label/STATE, format: xfs}]}"
	newNode(t).load(t.Context(), Document{Name: "f", Text: []byte(text)}, &report)
	if !strings.Contains(report.String(), "the system's partitions") {
		t.Errorf("got %q", &report)
	}
}
