package vm_test

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/uki"
	"github.com/corebox-os/corebox/pkg/disk/verity"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/vm"
)

// A smallDisk is the least that init can boot: a root with nothing but the probe, its hash
// tree and a STATE.
type smallDisk struct {
	t     *testing.T
	path  string
	root  verity.Hash
	state gpt.Partition
	build string // has the slot whose kernel and initramfs boot it
}

const smallDiskSize = 512 << 20

func newSmallDisk(t *testing.T, sector int) *smallDisk {
	t.Helper()
	dir := t.TempDir()
	tree := filepath.Join(dir, "tree")
	for _, folder := range []string{"dev", "proc", "sys", "run", "var", "etc", "sbin"} {
		if err := os.MkdirAll(filepath.Join(tree, folder), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for name, text := range map[string]string{"hostname": "root's\n", "below": "root's\n"} {
		if err := os.WriteFile(filepath.Join(tree, "etc", name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	build := exec.Command("go", "build", "-o", filepath.Join(tree, "sbin/init"), "./testdata/probe")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	command(t, build)
	image := filepath.Join(dir, "root")
	command(t, exec.Command("mkfs.erofs", "-T0", image, tree))
	data, err := os.ReadFile(image)
	if err != nil {
		t.Fatal(err)
	}

	d := &smallDisk{t: t, path: filepath.Join(dir, "disk"), build: "../../../build"}
	file, err := os.Create(d.path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := file.Truncate(smallDiskSize); err != nil {
		t.Fatal(err)
	}
	hashes := io.NewOffsetWriter(file, 128<<20) // behind the data, where its partition will be
	if d.root, err = verity.Format(bytes.NewReader(data), verity.Superblock{Size: int64(len(data)), Salt: []byte("salt")}, hashes); err != nil {
		t.Fatal(err)
	}
	dataID, treeID := d.root.Partitions()
	table := gpt.New(gpt.GUID{1}, smallDiskSize, sector)
	for _, p := range []gpt.Partition{
		{Number: 1, Type: gpt.Root, ID: dataID, Start: gpt.Align, Size: 100 << 20, Name: "ROOT-A"},
		{Number: 2, Type: gpt.Verity, ID: treeID, Start: 128 << 20, Size: 16 << 20, Name: "VERITY-A"},
		{Number: 3, Type: gpt.Var, ID: gpt.GUID{2}, Start: 200 << 20, Size: 256 << 20, Name: "STATE"},
	} {
		table.Partitions = append(table.Partitions, p)
	}
	d.state = table.Partitions[2]
	if _, err := file.WriteAt(data, table.Partitions[0].Start); err != nil {
		t.Fatal(err)
	}
	if err := table.Write(file); err != nil {
		t.Fatal(err)
	}
	return d
}

func command(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	output, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", cmd.Args, err, output)
	}
	return string(output)
}

// boot starts a machine with the disk, and with the kernel and the initramfs of the image.
func (d *smallDisk) boot(config vm.Config, words ...string) *node {
	d.t.Helper()
	kernel, err := os.Open(filepath.Join(d.build, "slot/corebox.efi"))
	if err != nil {
		d.t.Fatal(err)
	}
	defer kernel.Close()
	for section, path := range map[string]*string{".linux": &config.Kernel, ".initrd": &config.Initrd} {
		data, err := uki.Read(kernel, section)
		if err != nil {
			d.t.Fatal(err)
		}
		*path = filepath.Join(filepath.Dir(d.path), section)
		if err := os.WriteFile(*path, data, 0o600); err != nil {
			d.t.Fatal(err)
		}
	}
	config.Image = d.path
	config.Cmdline = strings.Join(append([]string{"console=ttyS0 roothash=" + d.root.String()}, words...), " ")
	config.Args = append(config.Args, "-no-reboot")
	return start(d.t, config)
}

// write changes the disk of a machine that is off, or one that was not on yet.
func (d *smallDisk) write(at int64, text string) {
	d.t.Helper()
	file, err := os.OpenFile(d.path, os.O_WRONLY, 0)
	if err != nil {
		d.t.Fatal(err)
	}
	defer file.Close()
	if _, err := file.WriteAt([]byte(text), at); err != nil {
		d.t.Fatal(err)
	}
}

// off waits until the machine has switched itself off and returns what it printed.
func (n *node) off() string {
	n.t.Helper()
	if err := n.Wait(n.t.Context()); err != nil {
		n.t.Fatal(err)
	}
	return strings.ReplaceAll(n.Console.String(), "\r", "")
}

func expectAll(t *testing.T, text string, patterns ...string) {
	t.Helper()
	for _, p := range patterns {
		if !regexp.MustCompile(p).MatchString(text) {
			t.Errorf("cannot find %q in:\n%s", p, text)
		}
	}
}

func TestInitMakesState(t *testing.T) {
	need.Build(t)
	t.Parallel()
	d := newSmallDisk(t, 512)
	n := d.boot(vm.Config{DiskSize: "20G", Args: []string{"-rtc", "base=1970-01-02"}})
	first := n.off()
	expectAll(t, first,
		`init: the clock was at 1970-01-02: it is set to the date of this image, 20`,
		`/dev/mapper/root / erofs ro`,
		`/dev/vda3 /var ext4 rw,nosuid,nodev`,
		`overlay /etc overlay rw`,
		`/etc/hostname: root's`,
		`/etc/below: root's`,
		`/etc/machine-id: [0-9a-f]{32}\n`,
		`state-lost: no such file`,
		`/var has (19|20)\d\d\d MiB`,
		`write /var/limited/lower/large: disk quota exceeded`,
		`[34] of 8 MiB, <nil>`,
		`probe: done`)

	// The next boot finds what was stored, with the first copy of the partition table gone.
	command(t, exec.Command("qemu-io", "-c", "write -P 0 512 16k", n.Disk))
	if err := n.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	second := n.off()
	expectAll(t, second,
		`init: the partition table of /dev/vda is damaged \(no table at sector 1\): repairing it`,
		`/etc/hostname: stored`,
		`/etc/below: root's`,
		`/var/kept: yes`)
	id := regexp.MustCompile(`/etc/machine-id: .*`)
	if id.FindString(first) != id.FindString(second) {
		t.Errorf("%s became %s", id.FindString(first), id.FindString(second))
	}

	raw := filepath.Join(t.TempDir(), "raw")
	command(t, exec.Command("qemu-img", "convert", "-O", "raw", n.Disk, raw))
	command(t, exec.Command("sgdisk", "--verify", raw))
	command(t, exec.Command("e2fsck", "-fn", raw+"?offset=209715200"))
}
