package installer

import (
	"bytes"
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/disk/verity"
	"github.com/corebox-os/corebox/pkg/node/source"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func silent(string) {}

func TestRunningOpensTheVerifiedSlot(t *testing.T) {
	h := newHost(t)
	h.runLive()
	s, err := Running()
	require.NoError(t, err)
	defer s.Close()
	root, tree, uki := s.Parts()
	require.NoError(t, verity.Check(root, tree, s.slot.Hash))
	if s.Version != "1.0.0" || string(uki) != "the kernel" {
		t.Errorf("version %q has the kernel %q", s.Version, uki)
	}
	h.Write(cmdline, "quiet")
	_, err = Running()
	refused(t, err, "no roothash=")
}

func TestDiskThatCannotBootIsNotWrittenTo(t *testing.T) {
	h := newHost(t)
	h.runLive()
	d := h.addDisk("sda")
	write := func() error {
		s, err := Running()
		require.NoError(t, err)
		defer s.Close()
		return s.Write("/dev/sda", silent)
	}
	require.NoError(t, d.Truncate(layout.MinDisk-512))
	refused(t, write(), "cannot use /dev/sda: it has")
	require.NoError(t, d.Truncate(layout.MinDisk))
	h.Remove(esp.Vars)
	refused(t, write(), "a BIOS cannot boot")
	if got := h.survey(Rule{})["sda"]; got.use != blank {
		t.Errorf("the disk is %v", got)
	}
}

func TestInstallReplacesAMirror(t *testing.T) {
	h := newHost(t)
	h.runLive()
	d := h.addLoopDisk("sda").install()
	d.mirror(1, 0)
	h.addDisk("sdb").install().mirror(1, 1)
	r := Rule{Name: "sda", Reinstall: "new", Erase: true}
	require.NoError(t, r.Install(h.survey(r)["sda"], source.Data{Name: "a test", Config: []byte("the config")}, silent))

	after := h.survey(r)
	if after["sda"].use != wanted || after["sdb"].use != unfinished {
		t.Errorf("the disks are of the kinds %d and %d", after["sda"].use, after["sdb"].use)
	}
	if config := d.file(source.SeedDir + "/user-data"); config != "the config" {
		t.Errorf("the config is %q", config)
	}
	if d.partition(gpt.Var).Attributes&live.Installed == 0 {
		t.Error("the disk does not say that a live node has written it")
	}
}

func TestInstallSparesADiskInUse(t *testing.T) {
	h := newHost(t)
	h.runLive()
	h.addLoopDisk("sda")
	holder, err := os.OpenFile("/dev/sda", os.O_RDONLY|unix.O_EXCL, 0)
	require.NoError(t, err)
	defer func() { _ = holder.Close() }()
	err = Rule{}.Install(h.survey(Rule{})["sda"], source.Data{}, silent)
	if got := h.survey(Rule{})["sda"]; !errors.Is(err, unix.EBUSY) || got.use != blank {
		t.Errorf("got %v, and the disk is %v", err, got)
	}
}

func TestOnlyTheOtherHalfIsRetired(t *testing.T) {
	h := newHost(t)
	h.addDisk("sda").install().mirror(1, 0)
	h.addDisk("sdb").install().mirror(1, 1)
	h.addDisk("sdc").install().mirror(2, 1)
	h.addDisk("sdd").install()
	before := h.survey(Rule{})
	require.NoError(t, Rule{}.retireHalves(before["sdd"], silent))
	require.NoError(t, Rule{}.retireHalves(before["sda"], silent))
	for name, d := range h.survey(Rule{}) {
		if (d.use == unfinished) != (name == "sdb") {
			t.Errorf("left %v", d)
		}
	}
}

func TestSecondHalfBootsOnlyAfterItHasJoined(t *testing.T) {
	h := newHost(t)
	h.runLive()
	d := h.addLoopDisk("sda").install()
	d.mirror(1, 0)
	state := d.partition(gpt.Var)
	for _, outcome := range []error{errors.New("mdadm fails"), nil} {
		joined := ""
		err := WriteHalf("/dev/sda", mirror.Attribute, silent, func(partition string) error {
			joined = partition
			if _, err := mirror.ReadHalf(io.NewSectionReader(d, state.Start, state.Size)); err == nil {
				t.Error("the old superblock is left")
			}
			return outcome
		})
		got := h.survey(Rule{})["sda"]
		if !errors.Is(err, outcome) || joined != "/dev/sda6" || got.use.holdsCorebox() != (outcome == nil) {
			t.Errorf("after %v: got %v; %q has joined; the disk is %v", outcome, err, joined, got)
		}
	}
	if d.partition(gpt.Var).Attributes&mirror.Attribute == 0 {
		t.Error("STATE is not marked as a half")
	}
}

func TestEachInstallationHasItsOwnIDs(t *testing.T) {
	s, d := &Source{}, &disk.Disk{}
	if a, b := s.plan(d), s.plan(d); string(a.Seed) == string(b.Seed) {
		t.Errorf("both have the seed %x", a.Seed)
	}
}

func TestSeedHasOnlyWhatIsGiven(t *testing.T) {
	const key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAB me"
	empty := t.TempDir() + "/empty.pub"
	require.NoError(t, os.WriteFile(empty, nil, 0o600))
	for input, want := range map[string]string{empty: "holds no key", empty + "x": "no such file", "ssh-ed25519 AAAA": "malformed SSH key"} {
		_, err := ReadKeys(input)
		refused(t, err, want)
	}
	keys, err := ReadKeys(key)
	require.NoError(t, err)
	s := &Source{}
	s.Seed(nil, keys)
	s.Seed([]byte("the config"), nil)
	if len(s.esp) != 2 || !strings.Contains(string(s.esp[0].Data), key) || string(s.esp[1].Data) != "the config" {
		t.Errorf("the files are %v", s.esp)
	}
}

func TestARetiredDiskLosesItsSignaturesOnTheDisk(t *testing.T) {
	const size, signature = 4 << 20, "an array's superblock"
	path := t.TempDir() + "/disk"
	require.NoError(t, os.WriteFile(path, bytes.Repeat([]byte(signature), size/len(signature)+1)[:size], 0o600))
	var synced []byte
	err := fsynctest.Intercept(t, func() error { return Retire(path) }, func(string, string) unix.Errno {
		var err error
		synced, err = os.ReadFile(path)
		require.NoError(t, err)
		if bytes.Contains(synced[size-4096:], []byte(signature)) {
			return 0
		}
		return unix.EIO
	})
	require.ErrorIs(t, err, unix.EIO, "no sync follows the wipe")
	require.False(t, bytes.Contains(synced[:1<<20], []byte(signature)))
}
