//go:build full

package bootdisk_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/grub"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/uki"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

// TestGRUB runs scenarios with SeaBIOS and the image's GRUB, and compares every boot with the
// model. It needs `make disk`.
func TestGRUB(t *testing.T) {
	all := reportingReleases(t)
	for _, s := range grubScenarios() {
		t.Run(s.name, func(t *testing.T) {
			n := newBIOSNode(t, all, strings.Fields(s.installed)...)
			n.copyGRUB("../../../build/corebox.raw")
			n.firmware = (*node).bootGRUBAndCompare
			n.run(s.script).run("repair").fsck()
		})
	}
}

// TestGRUBRescue holds the rescue entry's key. That starts the version of a normal boot.
func TestGRUBRescue(t *testing.T) {
	all := reportingReleases(t)
	for _, c := range []struct{ name, script, version string }{
		{"on trial", "boot 2", "2"},
		{"out of tries", "boot 2 2 2", "1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newBIOSNode(t, all, "1", "2")
			n.copyGRUB("../../../build/corebox.raw")
			n.run(c.script)
			image := n.memory.export(t, 0, layout.MinDisk)
			if got := n.bootGRUB(image, strings.Repeat("r", 1<<16), c.version); !slices.Contains(got, "corebox.rescue") {
				t.Errorf("the command line is %q", got)
			}
		})
	}
}

// reportingReleases returns releases with a reportingKernel each.
func reportingReleases(t *testing.T) releases {
	all := newReleases(t)
	for version, r := range all {
		var sections []uki.Section
		for _, name := range []string{".osrel", ".cmdline", ".initrd"} {
			data, err := uki.Read(bytes.NewReader(r.UKI), name)
			require.NoError(t, err)
			sections = append(sections, uki.Section{Name: name, Data: data})
		}
		var err error
		r.UKI, err = uki.Build(disktest.Program("stub"), append(sections, uki.Section{Name: ".linux", Data: reportingKernel(version)}))
		require.NoError(t, err)
		all[version] = r
	}
	return all
}

// reportingKernel returns a bzImage that writes its command line to QEMU's debug console and
// exits with its version. The offsets are those of Linux's x86 boot protocol.
func reportingKernel(version string) []byte {
	const setupSectors = 4
	image := disktest.Program("linux")
	clear(image[0x1f1:0x270])
	image[0x1f1] = setupSectors
	copy(image[0x1fe:], "\x55\xaa\xeb\x66HdrS\x06\x02")
	image[0x211] = 1                                      // loaded high
	binary.LittleEndian.PutUint32(image[0x214:], 1<<20)   // the 32-bit entry point
	binary.LittleEndian.PutUint32(image[0x22c:], 1<<31-1) // the highest address of an initramfs
	binary.LittleEndian.PutUint32(image[0x238:], 2047)    // the longest command line
	copy(image[(setupSectors+1)*512:], []byte{
		0x8b, 0xb6, 0x28, 0x02, 0, 0, // mov esi, [esi+0x228]
		0xac, 0xe6, 0xe9, 0x84, 0xc0, 0x75, 0xf9, // lodsb; out 0xe9, al; test al, al; jnz lodsb
		0xb0, version[0] - '0', 0xe6, 0xf4, 0xeb, 0xfe, // mov al, N; out 0xf4, al; jmp .
	})
	return image
}

// copyGRUB takes the boot code and the gap before the first partition from an image.
func (n *node) copyGRUB(image string) {
	f, err := os.Open(image)
	require.NoError(n.t, err)
	start := make([]byte, gpt.Align)
	_, err = f.ReadAt(start, 0)
	require.NoError(n.t, err)
	require.NoError(n.t, f.Close())
	const bootCode, gap = 440, 34 * 512
	_, err = n.memory.WriteAt(start[:bootCode], 0)
	require.NoError(n.t, err)
	_, err = n.memory.WriteAt(start[gap:], gap)
	require.NoError(n.t, err)
}

// bootGRUB boots a disk while keys are typed, and returns the command line of the version that has to start.
func (n *node) bootGRUB(image, keys, version string) []string {
	reported := n.t.TempDir() + "/cmdline"
	ctx, cancel := context.WithTimeout(n.t.Context(), 5*time.Minute)
	defer cancel()
	// Without graphics, SeaBIOS takes the serial port for its keyboard.
	qemu := exec.CommandContext(ctx, "qemu-system-x86_64", "-machine", "pc,graphics=off", "-accel", "tcg", "-m", "128", "-nodefaults",
		"-display", "none", "-serial", "stdio", "-no-reboot", "-device", "isa-debug-exit,iobase=0xf4", "-debugcon", "file:"+reported,
		"-smbios", "type=11,value=other,value=io.systemd.stub.kernel-cmdline-extra=corebox.one corebox.two",
		"-drive", "if=none,id=disk,format=raw,file="+image, "-device", "virtio-scsi-pci", "-device", "scsi-hd,drive=disk,bootindex=1")
	qemu.Stdin = strings.NewReader(keys)
	output, err := qemu.CombinedOutput()
	if code := qemu.ProcessState.ExitCode(); code != 2*int(version[0]-'0')+1 {
		n.t.Fatalf("GRUB did not start version %s: %v\n%q", version, err, output)
	}
	text, err := os.ReadFile(reported)
	require.NoError(n.t, err)
	return strings.Fields(strings.TrimSuffix(string(text), "\x00"))[1:] // GRUB puts BOOT_IMAGE= first
}

func (n *node) bootGRUBAndCompare() disktest.Started {
	model := n.with(n.memory.clone())
	want := model.simulate()
	image := n.memory.export(n.t, 0, layout.MinDisk)
	got := n.bootGRUB(image, "", want.Version)
	partition := "corebox.esp=" + layout.ID(nil, "ESP").String()
	if want := append(strings.Fields(want.CommandLine), partition, "corebox.one", "corebox.two"); !slices.Equal(got, want) {
		n.t.Fatalf("the command line is %q, want %q", got, want)
	}
	writes := n.writesTo(image)
	n.memory.apply(writes...)
	if len(writes) > 1 {
		n.t.Errorf("GRUB changed %d sectors, which a power cut can tear", len(writes))
	}
	if got, want := n.grubState(), model.grubState(); got != want {
		n.t.Fatalf("GRUB left %s\nthe model has %s", got, want)
	}
	return want
}

func (n *node) grubState() string {
	data, err := n.files().ReadFile(esp.Folder+"/"+grub.StateName, grub.MaxState)
	require.NoError(n.t, err)
	return string(data)
}
