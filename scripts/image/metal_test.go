//go:build full

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/corebox-os/corebox/pkg/disk/uki"
)

// TestMetal builds the metal flavor, which passes the same completeness check.
func TestMetal(t *testing.T) {
	b := builderFor(t)
	b.flavor, b.formats = metalFlavor, ""
	s, err := b.base()
	if err != nil {
		t.Fatal(err)
	}
	tree, err := b.system(s)
	if err != nil {
		t.Fatal(err)
	}
	// rootfs/left-out excuses these for the default flavor.
	for _, name := range []string{"intel/ice/ddp/ice.pkg", "rtl_nic/rtl8168h-2.fw", "tigon/tg3.bin", "amd/amd_sev_fam19h_model0xh.sbin"} {
		if !tree.Has(firmwareDir + "/" + name) {
			t.Errorf("the firmware %s is missing", name)
		}
	}
	if err := b.image(); err != nil {
		t.Fatal(err)
	}
	image, err := os.ReadFile(filepath.Join(b.out, "slot/corebox.efi"))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ section, want string }{
		{".osrel", "\nVARIANT_ID=metal\n"},
		{".initrd", "kernel/x86/microcode/GenuineIntel.bin"},
		{".initrd", "kernel/x86/microcode/AuthenticAMD.bin"},
		{".initrd", "/vmd.ko"},
	} {
		if data, err := uki.Read(bytes.NewReader(image), c.section); err != nil || !bytes.Contains(data, []byte(c.want)) {
			t.Errorf("%s lacks %q: %v", c.section, c.want, err)
		}
	}
	if size := downloadSize(t, b); size > 160<<20 {
		t.Errorf("%d MiB are to be downloaded, and may be 160", size>>20)
	}
}
