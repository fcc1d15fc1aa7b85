package installer

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/grub"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/verity"
	"github.com/corebox-os/corebox/pkg/node/source"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
)

// slotOf returns a slot directory, and the plan of a disk with that slot.
func slotOf(t *testing.T, version string) (dir string, plan layout.Disk) {
	dir = payloadtest.Slot(t, version, bytes.Repeat([]byte("root"), verity.Block))
	read := func(name string) []byte {
		data, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		return data
	}
	section := func(data []byte) *io.SectionReader {
		return io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
	}
	hash, err := verity.ParseHash(strings.TrimSpace(string(read("roothash"))))
	require.NoError(t, err)
	plan = testPlan(layout.Kernel(version, read("corebox.efi")))
	plan.Slots = []layout.Slot{{Hash: hash, Root: section(read("root.erofs")), Tree: section(read("root.verity"))}}
	return dir, plan
}

func imageOf(t *testing.T, plan layout.Disk) testDisk {
	file, err := os.Create(t.TempDir() + "/image")
	require.NoError(t, err)
	t.Cleanup(func() { _ = file.Close() })
	require.NoError(t, file.Truncate(plan.Size))
	require.NoError(t, layout.Write(file, plan))
	return testDisk{file, t}
}

func TestOnlyAWholeAndUnusedImageIsInstalled(t *testing.T) {
	_, plan := slotOf(t, "1.0.0")
	sound := imageOf(t, plan)
	s, err := FromImage(sound.File)
	require.NoError(t, err)
	require.Equal(t, "1.0.0", s.Version)
	table, err := gpt.Read(sound, plan.Size, 512)
	require.NoError(t, err)
	rootID, treeID := plan.Slots[0].Hash.Partitions()
	root, _ := table.Find(rootID)
	tree, _ := table.Find(treeID)
	state := sound.partition(gpt.Var)
	for at, want := range map[int64]string{
		root.Start: "root is damaged", root.Start + plan.Slots[0].Root.Size() - 8: "root is damaged",
		tree.Start: "root is damaged", tree.Start + verity.Block: "root is damaged",
		state.Start: "has booted",
	} {
		d := imageOf(t, plan)
		d.write(at, "\x01\x00\x00\x00")
		_, err := FromImage(d.File)
		refused(t, err, want)
	}
	require.NoError(t, sound.Truncate(state.End()-512))
	_, err = FromImage(sound.File)
	require.Error(t, err)
}

func TestAnImageHasOneKernelAndItsRoot(t *testing.T) {
	_, own := slotOf(t, "1.0.0")
	_, other := slotOf(t, "2.0.0")
	forged := other.Slots[0]
	forged.Hash = own.Slots[0].Hash
	for want, change := range map[string]func(*layout.Disk){
		"root is damaged":        func(d *layout.Disk) { d.Slots = []layout.Slot{forged} },
		"no slot for its kernel": func(d *layout.Disk) { d.Slots = other.Slots },
		"more than one version":  func(d *layout.Disk) { d.ESP = slices.Concat(d.ESP, other.ESP[len(other.ESP)-1:]) },
		"not a raw image":        func(d *layout.Disk) { d.ESP = testPlan().ESP },
		"nested too deeply":      func(d *layout.Disk) { d.ESP = slices.Concat(d.ESP, []fat.File{{Path: strings.Repeat("d/", 12) + "f"}}) },
	} {
		plan := own
		change(&plan)
		_, err := FromImage(imageOf(t, plan).File)
		refused(t, err, want)
	}
}

func TestAnotherNodesConfigIsNotInstalled(t *testing.T) {
	_, plan := slotOf(t, "1.0.0")
	config := fat.File{Path: source.SeedDir + "/user-data", Data: []byte("secret")}
	plan.ESP = append(plan.ESP, config)
	s, err := FromImage(imageOf(t, plan).File)
	require.NoError(t, err)
	require.NotEmpty(t, s.esp)
	require.NotContains(t, s.esp, config)
}

func TestAReleasesRootIsVerified(t *testing.T) {
	dir, _ := slotOf(t, "1.0.0")
	_, other := slotOf(t, "2.0.0")
	s := &Source{slot: other.Slots[0]}
	defer s.Close()
	refused(t, s.openSlotDir(dir), "root is damaged")
}

// A flakyDisk fails one write or sync.
type flakyDisk struct {
	*sparseDisk
	untilFailure int
}

func (d *flakyDisk) step() error {
	d.untilFailure--
	if d.untilFailure == 0 {
		return unix.EIO
	}
	return nil
}

func (d *flakyDisk) WriteAt(b []byte, at int64) (int, error) {
	if at > mbrSize { // failing each of the many others would take long
		return d.sparseDisk.WriteAt(b, at)
	}
	n, _ := d.sparseDisk.WriteAt(b, at)
	return n, d.step()
}

func (d *flakyDisk) Sync() error { return d.step() }

func TestNoErrorOfTheDiskIsIgnored(t *testing.T) {
	for n := 1; ; n++ {
		d := &flakyDisk{newSparseDisk(), n}
		err := writeAtomically(d, testPlan(), d.step)
		if d.untilFailure > 0 {
			require.NoError(t, err)
			require.Greater(t, n, 5)
			return
		}
		require.ErrorIs(t, err, unix.EIO, "step %d", n)
	}
}

// A plain file has no buffer cache to flush, so it cannot be read back.
func TestAnInstallationThatIsNotReadBackFails(t *testing.T) {
	h := newHost(t)
	h.runLive()
	h.addDisk("sda")
	refused(t, Rule{}.Install(h.survey(Rule{})["sda"], source.Data{}, silent), "cannot flush")
	require.Equal(t, unfinished, h.survey(Rule{})["sda"].use)
}

func TestAnImageNeedsEachOfItsParts(t *testing.T) {
	_, plan := slotOf(t, "1.0.0")
	rootID, treeID := plan.Slots[0].Hash.Partitions()
	stateID := imageOf(t, plan).partition(gpt.Var).ID
	for id, want := range map[gpt.GUID]string{rootID: "no slot for its kernel", treeID: "no slot for its kernel", stateID: "not a raw image"} {
		d := imageOf(t, plan)
		table, err := gpt.Read(d, plan.Size, 512)
		require.NoError(t, err)
		p := &table.Partitions[slices.IndexFunc(table.Partitions, func(p gpt.Partition) bool { return p.ID == id })]
		p.ID[0]++
		if id == stateID {
			p.Type[0]++
		}
		require.NoError(t, table.Write(d))
		_, err = FromImage(d.File)
		refused(t, err, want)
	}
	plan.ESP = append(plan.ESP, fat.File{Path: grub.ScriptFile}) // but the root has no GRUB that can be read
	_, err := FromImage(imageOf(t, plan).File)
	refused(t, err, "boot loader for a BIOS")
}
