package bootdisk_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/kargs"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/region"
)

const espSize = 257 << 20 // about the smallest FAT32

type releases map[string]disktest.Release

func newReleases(t *testing.T) releases {
	all := releases{}
	for _, version := range []string{"1", "2", "3"} {
		dir := t.TempDir()
		require.NoError(t, disktest.MakeSlotWithRoot(dir, version, bytes.Repeat([]byte(version), 4*page)))
		r, err := disktest.ReadSlot(dir)
		require.NoError(t, err)
		all[version] = r
	}
	return all
}

// A node is a simulated disk and the version that runs from it.
type node struct {
	t           *testing.T
	memory      *memory
	releases    releases
	running     string
	firmware    func(*node) disktest.Started // boots once
	bios        bool
	commandLine string               // of the last boot
	prepare     func(*bootdisk.Disk) // may be nil
}

// newNode installs versions without GRUB, as an earlier release does. The first one runs.
func newNode(t *testing.T, all releases, sector int, versions ...string) *node {
	return install(t, all, sector, nil, versions)
}

// newBIOSNode is newNode for a host with a BIOS.
func newBIOSNode(t *testing.T, all releases, versions ...string) *node {
	return install(t, all, 512, all[versions[0]].Layout().GRUB, versions)
}

func install(t *testing.T, all releases, sector int, grub []byte, versions []string) *node {
	need.Long(t)
	m := &memory{sector: sector, pages: map[int64]*[page]byte{}}
	plan := layout.Disk{Size: layout.MinDisk, Sector: sector, GRUB: grub}
	var kernels []fat.File
	for _, version := range versions {
		plan.Slots = append(plan.Slots, all[version].Layout().Slots...)
		kernels = append(kernels, layout.Kernel(version, all[version].UKI))
	}
	plan.ESP = layout.BootFiles(all[versions[0]].Loader, kernels...)
	require.NoError(t, layout.Write(m, plan))
	files, err := plan.Files()
	require.NoError(t, err)
	if len(versions) == 1 && grub == nil { // as an earlier release installs it
		files = slices.DeleteFunc(files, func(f fat.File) bool { return f.Path == esp.LastResortFile })
	}
	require.NoError(t, fat.Format(io.NewOffsetWriter(m, gpt.Align), fat.Volume{Size: espSize, Sector: sector, Label: "ESP", Time: layout.Epoch}, files))
	return &node{t: t, memory: m.clone(), releases: all, running: versions[0], firmware: (*node).simulate, bios: grub != nil}
}

func (n *node) with(m *memory) *node {
	other := *n
	other.memory, other.prepare = m, nil
	return &other
}

func (n *node) disk() *bootdisk.Disk {
	d := bootdisk.OpenMedium(n.memory, layout.MinDisk, n.memory.sector, n.running, n.commandLine, n.bios)
	if n.prepare != nil {
		n.prepare(d)
	}
	return d
}

func (n *node) state() bootdisk.State {
	n.t.Helper()
	s, err := n.disk().State()
	require.NoError(n.t, err)
	return s
}

func (n *node) simulate() disktest.Started {
	n.t.Helper()
	boot := disktest.BootUEFI
	if n.bios {
		boot = disktest.BootBIOS
	}
	started, err := boot(n.memory, layout.MinDisk, n.memory.sector)
	require.NoError(n.t, err)
	return started
}

func (n *node) files() *fat.FS {
	files, err := fat.Open(region.Of(n.memory, gpt.Partition{Start: gpt.Align, Size: espSize}), espSize)
	require.NoError(n.t, err)
	return files
}

// names lists the UKIs, without their common prefix.
func (n *node) names() string {
	list, err := n.files().ReadDir(esp.Folder)
	require.NoError(n.t, err)
	var names []string
	for _, e := range list {
		if !strings.HasPrefix(e.Name, "slots.") {
			names = append(names, strings.TrimPrefix(e.Name, "corebox_"))
		}
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

// rename gives the clusters of a UKI any number of other names.
func (n *node) rename(from string, to ...string) {
	files := n.files()
	list, err := files.ReadDir(esp.Folder)
	require.NoError(n.t, err)
	file, err := files.Stat(esp.Folder + "/corebox_" + from)
	require.NoError(n.t, err)
	list = slices.DeleteFunc(list, func(e fat.Entry) bool { return e.Is(file.Name) })
	for _, file.Name = range to {
		if !strings.Contains(file.Name, "~") {
			file.Name = "corebox_" + file.Name
		}
		list = append(list, file)
	}
	require.NoError(n.t, files.WriteDir(esp.Folder, list))
}

// fill leaves the ESP only so many free clusters, by marking the others bad.
func (n *node) fill(leave int64) {
	free, err := n.files().Free()
	require.NoError(n.t, err)
	table, at := make([]byte, 2*espSize/page*4), int64(gpt.Align+32*n.memory.sector)
	_, err = n.memory.ReadAt(table, at)
	require.NoError(n.t, err)
	i := 0
	for ; free > leave*page; i += 4 {
		if binary.LittleEndian.Uint32(table[i:]) == 0 {
			binary.LittleEndian.PutUint32(table[i:], 0x0ffffff7)
			free -= page
		}
	}
	_, err = n.memory.WriteAt(table[:i], at)
	require.NoError(n.t, err)
	require.NoError(n.t, n.files().Repair())
}

func (n *node) fsck() {
	n.t.Helper()
	need.Programs(n.t, "fsck.fat")
	output, err := exec.Command("fsck.fat", "-n", n.memory.export(n.t, gpt.Align, espSize)).CombinedOutput()
	if err != nil || bytes.Count(output, []byte("\n")) != 2 { // its version and a summary
		n.t.Fatalf("fsck.fat: %v\n%s", err, output)
	}
}

// run executes steps that are separated by semicolons or newlines.
func (n *node) run(script string) *node {
	n.t.Helper()
	for i, step := range strings.FieldsFunc(script, func(r rune) bool { return r == ';' || r == '\n' }) {
		if err := n.step(step); err != nil {
			n.t.Fatalf("step %d, %s: %v; the ESP has %s", i+1, strings.TrimSpace(step), err, n.names())
		}
	}
	return n
}

func (n *node) step(step string) error {
	verb, arg, _ := strings.Cut(strings.TrimSpace(step), " ")
	d, got := n.disk(), arg
	switch verb {
	case "begin":
		_, _, err := d.Begin(n.releases[arg].Sizes())
		return err
	case "stage":
		return n.releases[arg].Stage(d)
	case "loader":
		return d.UpdateLoader(n.releases[arg].Loader)
	case "activate":
		return d.Activate()
	case "deactivate":
		return d.Deactivate()
	case "bless":
		return d.Bless()
	case "reject":
		return d.Reject()
	case "repair":
		return d.Repair()
	case "boot": // once for each expected version
		var versions []string
		for range strings.Fields(arg) {
			started := n.firmware(n)
			n.running, n.commandLine = started.Version, started.CommandLine
			versions = append(versions, n.running)
		}
		got = strings.Join(versions, " ")
	case "state": // running, other, next
		s := n.state()
		got = fmt.Sprintf("%s %s %s", s.Running.Status, s.Other.Status, s.Next)
	case "firmware":
		n.bios = arg == "bios"
	case "propose", "retry":
		return d.ProposeArguments(kargs.Edit{Add: strings.Fields(arg)}, verb == "retry")
	case "keep":
		return d.KeepArguments()
	case "refuse":
		return d.RejectArguments(arg)
	case "arguments": // the status, and what this boot has besides the image's
		got = strings.Join(append([]string{string(n.arguments().Status)}, n.added()...), " ")
	case "names":
		got = n.names()
	case "rename":
		n.rename(strings.Fields(arg)[0], strings.Fields(arg)[1:]...)
	case "truncated":
		return n.files().WriteFile(esp.Folder+"/corebox_"+arg+"+3.efi", n.releases[arg].UKI[:16<<10])
	case "write":
		name, text, _ := strings.Cut(arg, " ")
		return n.files().WriteFile(name, []byte(text))
	case "tear-gpt": // the primary table's entries no longer match its header
		n.memory.apply(write{int64(2*n.memory.sector) + 3*128 + 16, []byte("torn")})
	case "fill":
		n.fill(0)
	default:
		return fmt.Errorf("unknown step %q", verb)
	}
	if got != arg {
		return fmt.Errorf("got %s", got)
	}
	return nil
}
