package bootdisk_test

import (
	"bytes"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

// forARM64 changes the machine type in the PE headers of a release.
func forARM64(r disktest.Release) disktest.Release {
	const amd64, arm64 = "PE\x00\x00\x64\x86", "PE\x00\x00\x64\xaa"
	r.UKI = bytes.Replace(r.UKI, []byte(amd64), []byte(arm64), 1)
	r.Loader = bytes.Replace(r.Loader, []byte(amd64), []byte(arm64), 1)
	return r
}

func TestARM64NodeUpdates(t *testing.T) {
	all := newReleases(t)
	all["1"], all["2"] = forARM64(all["1"]), forARM64(all["2"])
	n := newNode(t, all, 512, "1").run("stage 2; loader 2")
	for _, name := range []string{"EFI/BOOT/BOOTAA64.EFI", "EFI/systemd/systemd-bootaa64.efi"} {
		loader, err := n.files().ReadFile(name, 1<<20)
		if err != nil || !bytes.Equal(loader, all["2"].Loader) {
			t.Errorf("%s is not the new bootloader: %v", name, err)
		}
	}
	if _, err := n.files().Stat("EFI/BOOT/BOOTX64.EFI"); err == nil {
		t.Error("the ESP has a bootloader for x86-64")
	}
}

func TestOtherArchitectureIsRefused(t *testing.T) {
	for arm, want := range map[string]string{"1": "is for x86-64, and this node is arm64", "2": "is for arm64, and this node is x86-64"} {
		all := newReleases(t)
		all[arm] = forARM64(all[arm])
		n := newNode(t, all, 512, "1")
		n.refuses(want, func() error { return n.step("loader 2") })
		if err := n.step("stage 2"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("staging: got %v, want %q", err, want)
		}
	}
}

func TestPartitionTypesOfARM64(t *testing.T) {
	need.Programs(t, "sgdisk")
	image := filepath.Join(t.TempDir(), "disk")
	require.NoError(t, forARM64(newReleases(t)["1"]).WriteImage(image))
	output, err := exec.Command("sgdisk", "--info=2", "--info=3", image).CombinedOutput()
	require.NoError(t, err)
	for _, want := range []string{"(Linux ARM64 root (/))", "(Linux ARM64 root verity)"} {
		if !bytes.Contains(output, []byte(want)) {
			t.Errorf("sgdisk does not see %s:\n%s", want, output)
		}
	}
}
