package installer

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/disk/verity"
	"github.com/corebox-os/corebox/pkg/testbed/roottest"
)

func refused(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

// A host is a root directory with a /sys and a /dev that have only the test's own disks.
type host struct {
	*roottest.Root
	t *testing.T
}

func newHost(t *testing.T) *host {
	h := &host{Root: roottest.Enter(t), t: t}
	t.Cleanup(func() { openDisk = disk.Open })
	openDisk = roottest.OpenDisk
	return h
}

type testDisk struct {
	*os.File
	t *testing.T
}

// addDisk adds a device with hardware.
func (h *host) addDisk(name string) testDisk {
	h.Mkdir("/sys/class/block/" + name + "/device")
	return testDisk{h.AddDevice(name, layout.MinDisk), h.t}
}

// addLoopDisk adds a disk that takes the requests of a block device.
func (h *host) addLoopDisk(name string) testDisk {
	h.Mkdir("/sys/class/block/" + name + "/device")
	return testDisk{h.AddLoopDevice(name, layout.MinDisk), h.t}
}

// runLive makes the host a live node with UEFI. Another device has the hash tree of another root.
func (h *host) runLive() {
	h.AddDevice("loop0", verity.Block) // the root's data
	other, tree := h.AddDevice("loop1", gpt.Align), h.AddDevice("loop2", gpt.Align)
	root := strings.Repeat("root", verity.Block/2)
	_, err := verity.Format(strings.NewReader(root), verity.Superblock{Size: verity.Block}, other)
	require.NoError(h.t, err)
	hash, err := verity.Format(strings.NewReader(root), verity.Superblock{Size: int64(len(root))}, tree)
	require.NoError(h.t, err)
	h.SetAttribute("dm-0", "dev", "253:0")
	h.SetAttribute("dm-0", "dm/name", "root")
	h.Mkdir("/sys/class/block/dm-0/slaves/loop0", "/sys/class/block/dm-0/slaves/loop2", esp.Vars)
	h.Write("/dev/mapper/root", root)
	h.Write(cmdline, fmt.Sprintf("quiet roothash=%x", hash[:]))
	h.Write(live.Dir+"/"+live.ManifestName, string(live.Manifest{Version: "1.0.0"}.Encode()))
	h.Write(live.Dir+"/"+live.UKI, "the kernel")
	h.Write("/"+arch.Host().Loader(), "the loader")
	h.Write("/"+layout.GRUBPath, "")
}

func (h *host) survey(r Rule) map[string]Disk {
	disks, err := r.Survey()
	require.NoError(h.t, err)
	byName := map[string]Disk{}
	for _, d := range disks {
		byName[d.Name] = d
	}
	return byName
}

func (d testDisk) write(at int64, text string) {
	_, err := d.WriteAt([]byte(text), at)
	require.NoError(d.t, err)
}

func (d testDisk) install() testDisk {
	require.NoError(d.t, writeAtomically(d, testPlan(), nothing))
	return d
}

func (d testDisk) partition(kind gpt.GUID) gpt.Partition {
	d.t.Helper()
	table, err := gpt.Read(d, layout.MinDisk, 512)
	require.NoError(d.t, err)
	p, _ := table.FindType(kind)
	return p
}

// file returns a file of the ESP, or "".
func (d testDisk) file(name string) string {
	p := d.partition(gpt.ESP)
	files, err := fat.Open(readOnly{io.NewSectionReader(d, p.Start, p.Size)}, p.Size)
	require.NoError(d.t, err)
	data, _ := files.ReadFile(name, 1<<20)
	return string(data)
}

// mirror makes STATE the half with the number 0 or 1 of an array.
func (d testDisk) mirror(array, number uint32) {
	le, super := binary.LittleEndian, make([]byte, 4096)
	for at, value := range map[int]uint32{0: 0xa92b4efc, 16: array, 72: 1, 160: number, 220: 2, 256: 1 << 16} {
		le.PutUint32(super[at:], value)
	}
	var sum uint32
	for word := range slices.Chunk(super, 4) {
		sum += le.Uint32(word)
	}
	le.PutUint32(super[216:], sum)
	d.write(d.partition(gpt.Var).Start+4096, string(super))
}
