//go:build full

package bootdisk_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/pkg/vm/qemu"
)

// TestPowerCutsInDepth has more reorderings, both sector sizes and bootloaders, and fsck.fat for every state.
func TestPowerCutsInDepth(t *testing.T) {
	all := newReleases(t)
	for _, script := range []string{life, lifeWithArguments} {
		replay(newNode(t, all, 512, "1"), script, depth{true, 40, 1})
		replay(newNode(t, all, 4096, "1"), script, depth{true, 40, 1})
		replay(newBIOSNode(t, all, "1"), script, depth{true, 40, 1})
	}
}

// TestSystemdBoot runs scenarios with OVMF and the image's systemd-boot, and compares every
// boot with the model. It needs `make disk`.
func TestSystemdBoot(t *testing.T) {
	loader, err := os.ReadFile("../../../build/slot/loader.efi")
	require.NoError(t, err)
	all := newReleases(t)
	for version, r := range all {
		// In place of a stub, each UKI gets code that exits QEMU with its version.
		const entryPoint, textFlags, text = 104, 364, 1024
		binary.LittleEndian.PutUint32(r.UKI[entryPoint:], page)
		binary.LittleEndian.PutUint32(r.UKI[textFlags:], 0x60000020)               // code, executable, readable
		copy(r.UKI[text:], []byte{0xb0, version[0] - '0', 0xe6, 0xf4, 0xeb, 0xfe}) // mov al, N; out 0xf4, al; jmp .
		r.Loader = slices.Concat(loader, []byte(version))
		all[version] = r
	}
	for _, s := range bootScenarios() {
		t.Run(s.name, func(t *testing.T) {
			n := newNode(t, all, 512, strings.Fields(s.installed)...)
			n.firmware = (*node).bootAndCompare
			n.run(s.script).run("repair").fsck()
		})
	}
}

func (n *node) bootAndCompare() disktest.Started {
	before, model := n.with(n.memory.clone()), n.with(n.memory.clone())
	version, writes := n.bootQEMU()
	n.memory.apply(writes...)
	want := model.simulate()
	if version != want.Version || n.names() != model.names() {
		n.t.Fatalf("systemd-boot started %s and left %s; the model has %s and %s", version, n.names(), want, model.names())
	}
	// Where bootdisk laid out the directory, no single write may leave half a rename.
	if _, err := n.files().Stat(esp.Folder + "/slots.json"); err == nil {
		for _, w := range writes {
			if names := n.with(before.memory.clone().apply(w)).names(); names != before.names() && names != n.names() {
				n.t.Errorf("a power cut in the firmware's rename can leave %s", names)
			}
		}
	}
	return want
}

// bootQEMU returns the version that started, and what was written to the start of the disk:
// the primary GPT and the used part of the ESP.
func (n *node) bootQEMU() (version string, writes []write) {
	code, template, err := qemu.Firmware()
	require.NoError(n.t, err)
	data, err := os.ReadFile(template)
	require.NoError(n.t, err)
	vars, image := filepath.Join(n.t.TempDir(), "vars"), n.memory.export(n.t, 0, layout.MinDisk)
	require.NoError(n.t, os.WriteFile(vars, data, 0o600))
	ctx, cancel := context.WithTimeout(n.t.Context(), 5*time.Minute)
	defer cancel()
	qemu := exec.CommandContext(ctx, "qemu-system-x86_64", "-machine", "q35", "-accel", "tcg", "-m", "128", "-nodefaults",
		"-display", "none", "-serial", "stdio", "-no-reboot", "-device", "isa-debug-exit,iobase=0xf4",
		"-drive", "if=pflash,format=raw,readonly=on,file="+code, "-drive", "if=pflash,format=raw,file="+vars,
		"-drive", "if=none,id=disk,format=raw,file="+image, "-device", "virtio-blk-pci,drive=disk,bootindex=1")
	output, err := qemu.CombinedOutput()
	if qemu.ProcessState.ExitCode() < 3 { // it is 2N+1
		n.t.Fatalf("no version started: %v\n%q", err, output)
	}
	return strconv.Itoa(qemu.ProcessState.ExitCode() / 2), n.writesTo(image)
}

// writesTo returns the sectors at the start of an exported disk that have changed.
func (n *node) writesTo(image string) (writes []write) {
	f, err := os.Open(image)
	require.NoError(n.t, err)
	now, old := make([]byte, 8<<20), make([]byte, 8<<20)
	_, err = f.ReadAt(now, 0)
	require.NoError(n.t, err)
	require.NoError(n.t, f.Close())
	_, err = n.memory.ReadAt(old, 0)
	require.NoError(n.t, err)
	for at := int64(0); at < int64(len(now)); at += 512 {
		if !bytes.Equal(now[at:][:512], old[at:][:512]) {
			writes = append(writes, write{at, now[at:][:512]})
		}
	}
	return writes
}
