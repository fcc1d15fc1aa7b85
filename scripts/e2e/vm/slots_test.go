//go:build full

package vm_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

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

// variant builds another version of corebox, and gives the folder that holds it. With a slotB,
// another variant's folder, its disk has both.
func variant(t *testing.T, version, slotB string) string {
	t.Helper()
	binary, err := builder()
	if err != nil {
		t.Fatal(err)
	}
	out := t.TempDir()
	args := []string{"-dev", "-build", "build", "-out", out, "-version", version, "-formats", ""}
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
// the boot counter runs out, and the other slot is up, by itself, and says so.
func TestRot(t *testing.T) {
	t.Parallel()
	newer := variant(t, "99.2", "")
	image := filepath.Join(variant(t, "99.1", newer), "corebox.raw")
	n := boot(t, vm.Config{Image: image})
	require.Equal(t, "running  99.2\nother    99.1", n.run("nodectl status"))

	// Nothing reads the last file's last block in an ordinary boot.
	root, err := os.ReadFile(filepath.Join(newer, "slot", "root.erofs"))
	require.NoError(t, err)
	lastBlock := int64(len(root)-1) &^ 4095
	offset := partition(t, image, "ROOT-B").Start + lastBlock
	n.pipe([]byte{root[lastBlock] ^ 0x10}, fmt.Sprintf("become dd of=/dev/vda bs=1 seek=%d conv=notrunc,fsync", offset))
	_, _ = n.try("become systemctl start --no-block corebox-scrub") // the panic may cut the connection
	n.up()
	require.GreaterOrEqual(t, strings.Count(n.Console.String(), "dm-verity device corrupted"), 3)
	const note = "Version 99.2 did not become healthy: this is 99.1 again."
	n.prints("nodectl status", "running  99.1\nfailed   99.2\n"+note, "cat /run/issue.d/50-fallback.issue", note)
}

// TestRotInTheHashTree ends at the panic. TestRot has what follows from one.
func TestRotInTheHashTree(t *testing.T) {
	t.Parallel()
	d := newSmallDisk(t, 512)
	const firstLeaf = 2 * 4096 // after the superblock and the top block
	d.write(partition(t, d.path, "VERITY-A").Start+firstLeaf+17, "rotten")
	d.boot(vm.Config{}).expect("Kernel panic.*dm-verity device corrupted")
}
