package vm_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/scripts/vm"
)

// builder compiles the image builder once.
var builder = sync.OnceValues(func() (string, error) {
	binary, err := filepath.Abs(filepath.Join(build, "image-builder"))
	if err != nil {
		return "", err
	}
	cmd := exec.Command("go", "build", "-o", binary, "./scripts/image")
	cmd.Dir = "../../.."
	output, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, output)
	}
	return binary, nil
})

// variant builds another version of corebox, with files that go over its root, and gives
// the folder that holds it. With a slotB, another variant's folder, its disk has both.
func variant(t *testing.T, version, slotB string, files map[string]string) string {
	t.Helper()
	binary, err := builder()
	if err != nil {
		t.Fatal(err)
	}
	over, out := t.TempDir(), t.TempDir()
	for name, text := range files {
		path := filepath.Join(over, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	args := []string{"-dev", "-build", "build", "-out", out, "-version", version, "-over", over, "-formats", ""}
	if slotB != "" {
		args = append(args, "-slot-b", slotB, "-formats", "raw")
	}
	cmd := exec.Command(binary, args...)
	cmd.Dir = "../../.."
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("cannot build version %s: %v\n%s", version, err, output)
	}
	return out
}

// flip changes one bit on the disk of a machine that is off.
func (n *node) flip(offset int64) {
	n.t.Helper()
	io := func(command string) string {
		output, err := exec.Command("qemu-io", "-f", "qcow2", "-c", command, n.Disk).CombinedOutput()
		if err != nil {
			n.t.Fatalf("qemu-io %s: %v\n%s", command, err, output)
		}
		return string(output)
	}
	match := regexp.MustCompile(`(?m)^[0-9a-f]+:\s+([0-9a-f]{2})\s`).FindStringSubmatch(io(fmt.Sprintf("read -v %d 1", offset)))
	if match == nil {
		n.t.Fatal("qemu-io shows no byte")
	}
	value, err := strconv.ParseUint(match[1], 16, 8)
	if err != nil {
		n.t.Fatal(err)
	}
	io(fmt.Sprintf("write -P %d %d 1", value^0x10, offset))
}

// partition returns where the partition with a label stands on the disk of an image.
func partition(t *testing.T, image, label string) gpt.Partition {
	t.Helper()
	f, err := os.Open(image)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	table, err := gpt.Read(f, info.Size(), 512)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range table.Partitions {
		if p.Name == label {
			return p
		}
	}
	t.Fatalf("the image has no partition %s", label)
	return gpt.Partition{}
}

// TestRot damages one bit of a slot that had been good before. The kernel refuses the block,
// the boot counter runs out, and the other slot is up, by itself.
func TestRot(t *testing.T) {
	t.Parallel()
	newer := variant(t, "99.2", "", nil)
	image := filepath.Join(variant(t, "99.1", newer, nil), "corebox.raw")
	root, tree := partition(t, image, "ROOT-B"), partition(t, image, "VERITY-B")
	for name, offset := range map[string]int64{
		// Nothing reads the last file's last block in an ordinary boot.
		"root": root.Start + lastBlock(t, filepath.Join(newer, "slot", "root.erofs")),
		"tree": tree.Start + 3*4096 + 17,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := boot(t, vm.Config{Image: image})
			if status := n.run("nodectl status"); status != "running  99.2\nother    99.1" {
				t.Fatalf("before the damage: %s", status)
			}
			n.try("become systemctl poweroff")
			if err := n.Wait(t.Context()); err != nil {
				t.Fatal(err)
			}
			n.flip(offset)
			if err := n.Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			n.up()
			if strings.HasPrefix(n.run("nodectl status"), "running  99.2") { // the boot did not read that block
				n.try("become systemctl start --no-block corebox-scrub")
				n.up()
			}
			if panics := strings.Count(n.Console.String(), "dm-verity device corrupted"); panics < 3 {
				t.Errorf("the damaged slot was refused %d times, want 3", panics)
			}
			if status := n.run("nodectl status"); !strings.HasPrefix(status, "running  99.1\nfailed   99.2\n") {
				t.Errorf("after the damage: %s", status)
			}
		})
	}
}

func lastBlock(t *testing.T, image string) int64 {
	t.Helper()
	info, err := os.Stat(image)
	if err != nil {
		t.Fatal(err)
	}
	return (info.Size() - 1) &^ 4095
}

// TestSickVersion has a newer version whose userspace never becomes healthy: after one
// boot the old one is up again and says so.
func TestSickVersion(t *testing.T) {
	t.Parallel()
	sick := variant(t, "99.2", "", map[string]string{
		"usr/lib/corebox/health.d/90-sick":                               "# This version is made to fail.\nfalse\n",
		"usr/lib/systemd/system/corebox-health.service.d/impatient.conf": "[Service]\nExecStart=\nExecStart=/usr/bin/updatectl boot gate --timeout 1s\n",
	})
	n := boot(t, vm.Config{Image: filepath.Join(variant(t, "99.1", sick, nil), "corebox.raw")})
	if !strings.Contains(n.Console.String(), "corebox 99.2") {
		t.Error("the sick version was not seen on the console")
	}
	const note = "Version 99.2 did not become healthy: this is 99.1 again."
	if status := n.run("nodectl status"); status != "running  99.1\nfailed   99.2\n"+note {
		t.Error(status)
	}
	if issue := n.run("cat /run/issue.d/50-fallback.issue"); issue != note {
		t.Errorf("above the login prompt stands %q", issue)
	}
}
