package bootdisk_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/forecast"
	"github.com/corebox-os/corebox/pkg/disk/kargs"
	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

const (
	secureBootVariable = "SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c"
	dbVariable         = "db-d719b2cb-3d3a-4596-a3bc-dad00e67656f"
	dbxVariable        = "dbx-d719b2cb-3d3a-4596-a3bc-dad00e67656f"
)

// A secureHost has enrolled an owner's keys.
type secureHost struct {
	t     *testing.T
	keys  *secureboot.Keys
	vars  fstest.MapFS
	image string
}

func newSecureHost(t *testing.T, arguments ...string) secureHost {
	const timeSize = 16
	dir := t.TempDir()
	keys, err := secureboot.Generate(dir, secureboot.KeyOptions{})
	require.NoError(t, err)
	update, err := os.ReadFile(filepath.Join(dir, "db.auth"))
	require.NoError(t, err)
	list := update[timeSize+binary.LittleEndian.Uint32(update[timeSize:]):]
	h := secureHost{t: t, keys: keys, image: filepath.Join(t.TempDir(), "disk.raw"), vars: fstest.MapFS{
		secureBootVariable: {Data: []byte{6, 0, 0, 0, 1}}, dbVariable: {Data: append([]byte{0x27, 0, 0, 0}, list...)},
	}}
	require.NoError(t, h.signed("1", arguments...).WriteImage(h.image))
	return h
}

func (h secureHost) signed(version string, arguments ...string) (r disktest.Release) {
	var err error
	r = release(h.t, version)
	r.UKI, err = h.keys.SignUKI(r.UKI, secureboot.SignOptions{AddArguments: arguments})
	require.NoError(h.t, err)
	r.Loader, err = h.keys.SignProgram(r.Loader)
	require.NoError(h.t, err)
	return r
}

func (h secureHost) boot(version string) *bootdisk.Disk {
	d := openImage(h.t, h.image, version)
	d.SetVariables(h.vars)
	return d
}

func TestStagesOnlyWhatTheFirmwareStarts(t *testing.T) {
	h := newSecureHost(t)
	d := h.boot("1")
	require.NoError(t, d.Bless())
	refused := func(what string, err error) {
		t.Helper()
		if !errors.Is(err, secureboot.ErrRefused) {
			t.Errorf("%s: %v", what, err)
		}
		state, err := d.State()
		if err != nil || state.Next != "1" {
			t.Fatalf("after %s: %+v, %v", what, state, err)
		}
	}
	modified := h.signed("2")
	modified.UKI[len(modified.UKI)/2] ^= 1
	modified.Loader[len(modified.Loader)/2] ^= 1
	for what, r := range map[string]disktest.Release{"unsigned": release(t, "2"), "modified": modified, "another owner's": newSecureHost(t).signed("2")} {
		refused(what+" kernel", r.Stage(d))
		refused(what+" loader", d.UpdateLoader(r.Loader))
	}
	good := h.signed("2")
	require.NoError(t, good.Stage(d))
	require.NoError(t, d.UpdateLoader(good.Loader))
	h.vars[dbxVariable] = h.vars[dbVariable]
	refused("revoked since staging", d.Activate())
	delete(h.vars, dbxVariable)
	require.NoError(t, d.Activate())

	h.vars[dbxVariable] = h.vars[dbVariable]
	if err := h.boot("2").Reject(); !errors.Is(err, bootdisk.ErrNoFallback) {
		t.Errorf("falling back to a revoked version: %v", err)
	}
	h.vars[secureBootVariable].Data[4] = 0
	require.NoError(t, release(t, "3").Stage(d))
}

func TestSignedImageKeepsItsArguments(t *testing.T) {
	d := newSecureHost(t, "nosmt").boot("1")
	require.NoError(t, d.Bless())
	require.NoError(t, d.ProposeArguments(kargs.Edit{Add: []string{"nosmt"}, Remove: []string{"quiet"}}, false))
	err := d.ProposeArguments(kargs.Edit{Add: []string{"nosmt", "mitigations=off"}}, false)
	if err == nil || !strings.Contains(err.Error(), "sign a release with these arguments") {
		t.Errorf("other arguments: %v", err)
	}
	arguments, err := d.Arguments()
	if err != nil || arguments.Status != bootdisk.Good {
		t.Errorf("%+v, %v", arguments, err)
	}
}

func TestSignedImageIsInstalledWithTheSignedLoader(t *testing.T) {
	h, plain := newSecureHost(t), release(t, "1")
	for _, r := range []disktest.Release{plain, h.signed("1")} {
		loader, err := h.boot("1").LoaderFor(disktest.Section(r.UKI), plain.Loader)
		if err != nil || !bytes.Equal(loader, r.Loader) {
			t.Errorf("another loader: %v", err)
		}
	}
}

func TestNoChangeLocksStateOrItsFallback(t *testing.T) {
	h := newSecureHost(t)
	first, second := h.signed("1"), h.signed("2")
	d := h.boot("1")
	var loader, kernel []byte // the boot that would be locked
	locked := errors.New("not sealed")
	d.SetSeals(func(next, _ forecast.Boot) error {
		if holds(next.Loader, loader) && holds(next.Kernel, kernel) {
			return locked
		}
		return nil
	})
	refused := func(what string, err error) {
		t.Helper()
		if !errors.Is(err, locked) {
			t.Errorf("%s: %v", what, err)
		}
	}
	require.NoError(t, d.Bless())
	require.NoError(t, second.Stage(d))
	loader, kernel = first.Loader, second.UKI
	refused("the update", d.Activate())
	require.NoError(t, d.CheckNextBoot())
	kernel = first.UKI
	refused("its fallback", d.Activate())
	refused("the next boot", d.CheckNextBoot())
	loader = second.Loader
	require.NoError(t, d.Activate())
	refused("a bootloader for the running version", d.UpdateLoader(second.Loader))
	kernel = second.UKI
	refused("a bootloader for the other version", d.UpdateLoader(second.Loader))
	loader = first.Loader
	refused("the next boot, of the update", d.CheckNextBoot())
}

// A change of the Secure Boot keys has to leave all of the programs bootable.
func TestWhichKernelsABootMayStart(t *testing.T) {
	all := newReleases(t)
	for script, want := range map[string]string{
		"stage 2":                  "1",
		"stage 2; activate":        "1 2",
		updated:                    "2 1",
		onTrial + "reject":         "2 1",
		onTrial + "reject; boot 1": "1",
	} {
		n := newNode(t, all, 512, "1").run(script)
		programs, err := n.disk().Programs()
		require.NoError(t, err)
		var versions []string
		for _, p := range programs {
			if version, isKernel := strings.CutPrefix(p.Name, "version "); isKernel && holds(p.Data, all[version].UKI) {
				versions = append(versions, version)
			}
		}
		if got := strings.Join(versions, " "); got != want || len(programs) != 2+len(versions) {
			t.Errorf("after %q: %d programs, with the versions %s; want %s and two bootloaders", script, len(programs), got, want)
		}
	}
}

func TestNewBootloaderHasToUnlockOnlyWhatMayBoot(t *testing.T) {
	all, locked := newReleases(t), errors.New("not sealed")
	for script, want := range map[string]error{"stage 2": nil, updated + "activate; boot 1; bless": locked} {
		d := newNode(t, all, 512, "1").run(script).disk()
		d.SetSeals(func(next, _ forecast.Boot) error {
			if holds(next.Kernel, all["2"].UKI) {
				return locked
			}
			return nil
		})
		if err := d.UpdateLoader(all["3"].Loader); !errors.Is(err, want) {
			t.Errorf("after %q: %v", script, err)
		}
	}
}

func TestUnreadableSealsStopAnActivation(t *testing.T) {
	n := newNode(t, newReleases(t), 512, "1").run("stage 2")
	d := n.disk()
	d.BreakSeals(errors.New("no TPM"))
	n.refuses("no TPM", d.Activate)
	d.SetSeals(nil) // STATE is not encrypted
	require.NoError(t, d.Activate())
}

func holds(r *io.SectionReader, want []byte) bool {
	got, err := io.ReadAll(io.NewSectionReader(r, 0, r.Size()))
	return err == nil && bytes.Equal(got, want)
}
