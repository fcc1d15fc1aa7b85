//go:build full

package vm_test

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/scripts/vm"
)

// TestDamagedESP boots an updated node with every counter at zero, a truncated newer UKI, two
// names for its own, and a torn primary GPT. The node repairs that, shares the ESP with
// Linux's vfat, and installs itself on another disk.
func TestDamagedESP(t *testing.T) {
	t.Parallel()
	f := espFixture{t, filepath.Join(t.TempDir(), "disk")}
	current, err := disktest.ReadSlot(filepath.Join(build, "slot"))
	f.check(err)
	f.update(current)
	f.damage(current.Version)
	second := filepath.Join(t.TempDir(), "second")
	f.check(errors.Join(os.WriteFile(second, nil, 0o600), os.Truncate(second, layout.MinDisk)))
	n := boot(t, vm.Config{Image: f.image, Args: []string{"-drive", "if=none,id=second,format=raw,file=" + second, "-device", "virtio-blk-pci,drive=second"}})

	name := "corebox_" + current.Version
	if got := n.run("cat " + esp.Vars + "/StubImageIdentifier-*"); !strings.HasSuffix(strings.ReplaceAll(got, "\x00", ""), name+"+0-3.efi") {
		t.Errorf("the last resort was not started, but %q", got)
	}
	if status := n.run("nodectl status"); !strings.HasPrefix(status, "running  "+current.Version+"\nfailed   99\n") {
		t.Error(status)
	}
	const mount = "mkdir -p /tmp/esp && become mount -t vfat /dev/vda1 /tmp/esp && cd /tmp/esp/EFI/Linux && "
	want := name + "+3.efi corebox_99.failed"
	if got := n.run(mount + "echo corebox*"); got != want {
		t.Errorf("the ESP has %s, want %s", got, want)
	}
	if output, err := n.try("become nodectl bless"); err == nil || !strings.Contains(output, "is mounted") {
		t.Errorf("a mounted ESP was changed: %v %s", err, output)
	}
	n.run("cd /tmp/esp/EFI/Linux && become cp /usr/lib/os-release 'A note.text' && become mv " + name + "+3.efi " + name + "+1-2.efi")
	n.run("become umount /tmp/esp && become nodectl bless")
	if got := n.run(mount + "cmp /usr/lib/os-release 'A note.text' && echo corebox*"); got != want {
		t.Errorf("after vfat wrote to it the ESP has %s, want %s", got, want)
	}
	n.run("become umount /tmp/esp && become install --disk /dev/vdb")
	n.PowerCut()
	if version, err := disktest.Boot(second); err != nil || version != current.Version {
		t.Errorf("the installed disk boots %q: %v", version, err)
	}
	volume := filepath.Join(t.TempDir(), "esp")
	for _, command := range [][]string{
		{"qemu-img", "convert", "--image-opts", "driver=raw,offset=1M,size=1G,file.driver=qcow2,file.file.filename=" + n.Disk, volume},
		{"fsck.fat", "-n", volume},
	} {
		if output, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", command[0], err, output)
		}
	}
}

type espFixture struct {
	t     *testing.T
	image string
}

func (f espFixture) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f espFixture) synthetic(version string) disktest.Release {
	dir := f.t.TempDir()
	f.check(disktest.MakeSlot(dir, version))
	r, err := disktest.ReadSlot(dir)
	f.check(err)
	return r
}

// update leaves current, with its bootloader, good in slot B, and version 99 on trial in A.
func (f espFixture) update(current disktest.Release) {
	f.check(f.synthetic("0").WriteImage(f.image))
	for _, next := range []disktest.Release{current, f.synthetic("99")} {
		version, err := disktest.Boot(f.image)
		f.check(err)
		d, err := bootdisk.OpenImage(f.image, version)
		f.check(err)
		f.check(errors.Join(d.Bless(), d.UpdateLoader(current.Loader), next.Stage(d), d.Activate(), d.Close()))
	}
}

type espDevice struct {
	io.ReaderAt
	io.WriterAt
}

func (espDevice) Sync() error { return nil }

func (f espFixture) damage(version string) {
	disk, err := os.OpenFile(f.image, os.O_RDWR, 0)
	f.check(err)
	files, err := fat.Open(espDevice{io.NewSectionReader(disk, gpt.Align, layout.ESPSize), io.NewOffsetWriter(disk, gpt.Align)}, layout.ESPSize)
	f.check(err)
	renamed := func(from, to string) fat.Entry {
		e, err := files.Stat(esp.Folder + "/" + from)
		f.check(err)
		e.Name = to
		return e
	}
	name := "corebox_" + version
	f.check(files.WriteDir(esp.Folder, []fat.Entry{
		renamed("slots.json", "slots.json"), renamed("corebox_99+3-0.efi", "corebox_99+0-50.efi"),
		renamed(name+".efi", name+"+0-3.efi"), renamed(name+".efi", name+"+0-4.efi"),
	}))
	f.check(files.WriteFile(esp.Folder+"/corebox_100+0-3.efi", f.synthetic("100").UKI[:16<<10]))
	_, err = disk.WriteAt([]byte("torn"), 2*512+128+16) // the ID of ROOT-A
	f.check(errors.Join(err, disk.Close()))
}
