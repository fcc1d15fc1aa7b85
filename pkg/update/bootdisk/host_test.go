package bootdisk_test

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

// rootWith returns a directory with an empty file at a node's path.
func rootWith(t *testing.T, file string) string {
	root := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Dir(root+file), 0o755))
	require.NoError(t, os.WriteFile(root+file, nil, 0o644))
	return root
}

// No release of this test is signed.
func TestWhichHostsTakeAnUnsignedRelease(t *testing.T) {
	const unsigned = "the firmware would refuse it"
	off, on := &fstest.MapFile{Data: []byte{6, 0, 0, 0, 0}}, &fstest.MapFile{Data: []byte{6, 0, 0, 0, 1}}
	all := newReleases(t)
	staged := newNode(t, all, 512, "1").run("stage 2")
	trial := staged.with(staged.memory.clone()).run("activate; boot 2")
	for name, host := range map[string]struct {
		vars     fs.FS
		enrolled bool // during this boot
		refusal  string
	}{
		"a disk image":         {nil, true, ""},
		"a BIOS":               {fstest.MapFS{}, false, ""},
		"Secure Boot is off":   {fstest.MapFS{secureBootVariable: off}, false, ""},
		"Secure Boot is on":    {fstest.MapFS{secureBootVariable: on}, false, unsigned},
		"on at the next boot":  {fstest.MapFS{secureBootVariable: off}, true, unsigned},
		"its state is unknown": {fstest.MapFS{secureBootVariable: {Mode: fs.ModeDir}}, false, "cannot read the EFI variable SecureBoot"},
		"its dbx is damaged":   {fstest.MapFS{secureBootVariable: on, dbxVariable: {Data: []byte("damaged")}}, false, "cannot read the EFI variable dbx"},
	} {
		for step, c := range map[string]struct {
			before *node
			do     func(*bootdisk.Disk) error
		}{
			"stage":    {staged, stageKernel(all["2"])},
			"loader":   {staged, func(d *bootdisk.Disk) error { return d.UpdateLoader(all["2"].Loader) }},
			"activate": {staged, (*bootdisk.Disk).Activate},
			"reject":   {trial, (*bootdisk.Disk).Reject},
		} {
			t.Run(name+"/"+step, func(t *testing.T) {
				n := c.before.with(c.before.memory.clone())
				n.t = t
				d := n.disk()
				d.SetVariables(host.vars)
				d.SetRoot(t.TempDir())
				if host.enrolled {
					d.SetRoot(rootWith(t, secureboot.EnrolledMark))
				}
				if host.refusal == "" {
					require.NoError(t, c.do(d))
					return
				}
				n.refuses(host.refusal, func() error { return c.do(d) })
			})
		}
	}
}

// stageKernel is the last step of staging a release.
func stageKernel(r disktest.Release) func(*bootdisk.Disk) error {
	return func(d *bootdisk.Disk) error { return d.Stage(r.Version, r.RootHash.String(), disktest.Section(r.UKI)) }
}

func TestWhichStepsNoticeARottenKernel(t *testing.T) {
	all := newReleases(t)
	rotten := bytes.Clone(all["2"].UKI)
	rotten[len(rotten)/2] ^= 1
	for _, c := range []struct{ script, file, step string }{
		{"stage 2", "corebox_2.staged", "activate"},
		{updated + "stage 3; activate; boot 3", "corebox_2.efi", "reject"},
	} {
		n := newNode(t, all, 512, "1").run(c.script)
		require.NoError(t, n.files().WriteFile(esp.Folder+"/"+c.file, rotten))
		n.refuses("version 2 is damaged", func() error { return n.step(c.step) })
	}
}
