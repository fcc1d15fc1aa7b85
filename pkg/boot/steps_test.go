package boot

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/disk/verity"
)

func TestSignedBootHidesWhatIsAppended(t *testing.T) {
	const added = " corebox.dev corebox.rescue\n"
	signed := "roothash=" + hash + signedEnd
	for firmware, obeys := range map[string]bool{"/sys/firmware/efi": false, "/sys/firmware": true} {
		t.Run(firmware, func(t *testing.T) {
			i := newInitramfs(t)
			i.Mkdir(firmware)
			i.Write("/proc/cmdline", signed+added)
			if err := i.run(); err == nil || !strings.Contains(err.Error(), "list of modules") {
				t.Fatalf("the first step gives %v", err)
			}
			shown := strings.HasSuffix(i.Read("/proc/cmdline"), added)
			if i.options.Dev != obeys || i.options.Rescue != obeys || shown != obeys || i.line.signed == obeys {
				t.Errorf("the options are %+v, and systemd reads %q", i.options, i.Read("/proc/cmdline"))
			}
		})
	}
}

func TestOnlyADevelopmentImageOpensAShellOrTheStore(t *testing.T) {
	i := newInitramfs(t)
	i.Write(sysroot+systemd, "")
	for _, dev := range []bool{false, true} {
		i.options.Dev = dev
		i.shell("a shell opens")
		if err := i.switchRoot(); err == nil || !strings.Contains(err.Error(), "cannot move /dev") {
			t.Fatalf("without a mount at /dev: %v", err)
		}
		if shell, store := strings.Contains(i.Read("/log"), "a shell opens"), i.Has(runDir+"/kvd.env"); shell != dev || store != dev {
			t.Errorf("development: %t; shell: %t; kvd listens on the network: %t", dev, shell, store)
		}
	}
}

func TestFreeingTheInitramfsSparesOtherFileSystems(t *testing.T) {
	i := newInitramfs(t)
	require.NoError(t, mount("tmpfs", varDir, "tmpfs", 0, ""))
	i.Write(varDir+"/dir/data", "kept")
	i.Symlink(varDir+"/dir", "/link")
	require.NoError(t, freeInitramfs())
	if i.Read(varDir+"/dir/data") != "kept" || i.Has(etcDir) {
		t.Errorf("STATE has %q; the initramfs stays: %t", i.Read(varDir+"/dir/data"), i.Has(etcDir))
	}
	if !inMemory("/") || inMemory("/absent") {
		t.Error("what is in memory is not recognised")
	}
}

func TestDiskInDoubtIsLeftAlone(t *testing.T) {
	i := newInitramfs(t)
	loader := gpt.GUID{1}
	i.slot.table.Partitions[0].ID = loader
	i.slot.table.Damage = errors.New("no header")
	i.slot.doubt = errors.New("it may be a copy")
	require.NoError(t, i.ready(i.slot)) // a repair would fail, because there is no /dev/vda
	i.adoptDisk(loader)
	if origin := i.Read(esp.OriginFile); origin != "it may be a copy\n" {
		t.Errorf("the updater is told %q", origin)
	}
	i.slot.doubt = nil
	if err := i.ready(i.slot); !errors.Is(err, unix.ENOENT) {
		t.Errorf("the table is not repaired: %v", err)
	}
	i.adoptDisk(loader)
	if origin := i.Read(esp.OriginFile); origin != loader.String()+" "+statePath+"\n" {
		t.Errorf("the updater is told %q", origin)
	}
	if log := i.Read("/log"); strings.Contains(log, "IDs of its own") {
		t.Errorf("the disk has its own IDs already: %s", log)
	}
}

// addISO adds a drive with as much of ECMA-119 as live.ReadISO needs.
func (i *initramfs) addISO(device string, files map[string]string) {
	const descriptor, directory, sectorsPerFile = 16, 17, 16
	record := func(name string, sector, size int) string {
		b := make([]byte, 33)
		b[0], b[32] = byte(len(b)+len(name)), byte(len(name))
		binary.LittleEndian.PutUint32(b[2:], uint32(sector))
		binary.LittleEndian.PutUint32(b[10:], uint32(size))
		return string(b) + name
	}
	drive, records, sector := i.AddDevice(device, 1<<20), "", directory
	i.put(drive, descriptor*live.ISOSector, fmt.Sprintf("%-40s%-116s%s", "\x01CD001", live.Label, record("", directory, live.ISOSector)))
	for name, text := range files {
		sector += sectorsPerFile
		records += record(name+";1", sector, len(text))
		i.put(drive, int64(sector)*live.ISOSector, text)
	}
	i.put(drive, directory*live.ISOSector, records)
}

func TestLiveBootTakesOnlyItsOwnRelease(t *testing.T) {
	for changed, want := range map[string]string{"nothing": "", live.Root: "is damaged: " + live.Root, live.Tree: "is damaged", live.UKI: "expected SHA-256"} {
		t.Run(changed, func(t *testing.T) {
			i := newInitramfs(t)
			root, uki := strings.Repeat("root", verity.Block/2), "the kernel"
			var err error
			i.options.Root, err = verity.Format(strings.NewReader(root), verity.Superblock{Size: int64(len(root))}, i.Sparse("/tree", 0))
			require.NoError(t, err)
			manifest := live.Manifest{Version: "1.0.0", RootSize: int64(len(root)), UKISize: int64(len(uki)), UKISum: sha256.Sum256([]byte(uki))}
			i.Write(live.ManifestFile, string(manifest.Encode()))
			i.Write(live.RootModules, "")
			i.Write("/proc/cmdline", "corebox.live=iso:ours -- corebox.live=iso:theirs")
			for _, medium := range []struct{ device, id string }{{"sr0", "theirs"}, {"sr1", "ours"}} {
				files := map[string]string{live.Root: root, live.Tree: i.Read("/tree"), live.UKI: uki, live.MediumID: medium.id, live.Config: medium.id}
				if text, found := files[changed]; found {
					files[changed] = text[:len(text)-1] + "!"
				}
				i.addISO(medium.device, files)
			}

			err = chosenSteps()[1].run(i.boot)
			if want != "" {
				if err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("got %v, want %q", err, want)
				}
				return
			}
			require.NoError(t, err)
			info, err := os.Stat(live.Dir + "/" + live.Config)
			require.NoError(t, err)
			if config := i.Read(live.Dir + "/" + live.Config); config != "ours" || info.Mode() != 0o400 {
				t.Errorf("the config is %q, with the mode %v", config, info.Mode())
			}

			require.NoError(t, chosenSteps()[3].run(i.boot))
			if !i.stateless || strings.Trim(i.start(i.partition), "\x00") != "" {
				t.Error("a live boot uses STATE")
			}
			i.Remove(live.ManifestFile)
			require.NoError(t, chosenSteps()[3].run(i.boot))
			if i.writable == 0 {
				t.Error("a kernel parameter makes a live boot")
			}
		})
	}
}

func TestALiveRootNeedsATreeOfItsSize(t *testing.T) {
	tree, err := os.Create(t.TempDir() + "/tree")
	require.NoError(t, err)
	defer func() { require.NoError(t, tree.Close()) }()
	_, err = verity.Format(strings.NewReader(strings.Repeat("x", 2*verity.Block)), verity.Superblock{Size: 2 * verity.Block}, tree)
	require.NoError(t, err)
	l := liveBoot{tree: liveFile{File: tree}, root: liveFile{size: 3 * verity.Block}}
	require.ErrorContains(t, l.verify(), "belongs to another root")
}
