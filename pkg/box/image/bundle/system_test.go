package bundle

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/box/image/lxc"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

const metadata = `architecture: ARCH
creation_date: 1700000000
properties: {os: Toy, release: "1"}
templates:
  /etc/hostname: {when: [create], template: hostname.tpl}
`

func files(prefix string, more map[string]string) map[string]string {
	all := map[string]string{
		prefix + "sbin/": "", prefix + "sbin/init": "-> ../lib/systemd/systemd", prefix + "etc/": "", prefix + "etc/hostname": "LXC_NAME",
	}
	for name, content := range more {
		all[name] = content
	}
	return all
}

// TestLoadSystem loads one image in each form that it is published in.
func TestLoadSystem(t *testing.T) {
	need.Root(t)
	need.Programs(t, "xz")
	about := strings.Replace(metadata, "ARCH", "amd64", 1)
	incus := map[string]string{"metadata.yaml": about, "templates/": "", "templates/hostname.tpl": "{{ container.name }}"}
	dir := t.TempDir()
	write := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	run := func(name string, args ...string) []byte {
		out, err := exec.Command(name, args...).Output()
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		return out
	}
	root := write("rootfs.tar", imagetest.Layer(t, files("", nil)))
	compressed := run("xz", "-0c", root)
	run("sh", "-c", "mkdir $0/fs && tar -C $0/fs -xf $0/rootfs.tar && mksquashfs $0/fs $0/squashfs -quiet -no-progress -comp xz", dir)
	squashed, err := os.ReadFile(filepath.Join(dir, "squashfs"))
	if err != nil {
		t.Fatal(err)
	}
	for name, image := range map[string]map[string]string{
		"unified":        files("rootfs/", incus),
		"xz":             {"incus.tar.xz": string(run("xz", "-0c", write("meta", imagetest.Layer(t, incus)))), "rootfs.tar.xz": string(compressed)},
		"squashfs":       {"lxd.tar": string(imagetest.Layer(t, incus)), "rootfs.squashfs": string(squashed)},
		"of LXC itself":  {"meta.tar": string(imagetest.Layer(t, map[string]string{"config": "lxc.include = x", "templates": "/etc/hostname\n"})), "rootfs.tar.xz": string(compressed)},
		"without a word": {"rootfs.squashfs": string(squashed)},
	} {
		t.Run(name, func(t *testing.T) {
			store := imagetest.Store(t)
			got, err := LoadFor(context.Background(), store, bytes.NewReader(imagetest.Layer(t, image)), nil, nil)
			if err != nil || len(got) != 1 {
				t.Fatalf("%v, %v", got, err)
			}
			run := got[0].Config.Config
			if run.Cmd[0] != "/sbin/init" || run.StopSignal != "SIGRTMIN+3" {
				t.Errorf("it runs %q until %s", run.Cmd, run.StopSignal)
			}
			if name != "of LXC itself" && name != "without a word" && (len(got[0].Names) != 1 || got[0].Names[0] != "localhost/toy:1") {
				t.Errorf("it is called %q", got[0].Names)
			}
			templates, err := lxc.Decode(run.Labels[lxc.Label])
			if err != nil || name != "without a word" && templates["/etc/hostname"].Text != "{{ container.name }}" {
				t.Errorf("templates %v, %v", templates, err)
			}
			if target, err := os.Readlink(filepath.Join(store.Layer(got[0].Config.RootFS.DiffIDs[0]), "sbin/init")); target != "../lib/systemd/systemd" {
				t.Errorf("/sbin/init leads to %q, %v", target, err)
			}
			if blobs, err := store.Blobs.All(); len(blobs) != 3 {
				t.Errorf("%d files stay for one image, %v", len(blobs), err)
			}
		})
	}
}

func TestHostileSystem(t *testing.T) {
	outside := imagetest.Layer(t, map[string]string{"rootfs.tar": string(imagetest.Layer(t, map[string]string{"../etc/passwd": ""}))})
	if got, err := LoadFor(context.Background(), imagetest.Store(t), bytes.NewReader(outside), nil, nil); !errors.Is(err, archive.ErrOutside) {
		t.Errorf("%v, %v", got, err)
	}
	about := strings.Replace(metadata, "ARCH", "x86_64", 1)
	for want, h := range map[string]tar.Header{
		"leads out of":    {Name: "rootfs/a", Typeflag: tar.TypeLink, Linkname: "rootfs/../../etc/shadow"},
		"fit on the disk": {Name: "rootfs/huge", Typeflag: tar.TypeReg, Size: 1 << 60},
		"more than 1048":  {Name: "templates/huge", Typeflag: tar.TypeReg, Size: 2 << 20},
		"it is for mips":  {Name: "metadata.yaml", Typeflag: tar.TypeReg, Size: int64(len("architecture: mips"))},
		"hostname.tpl":    {Name: "templates/other", Typeflag: tar.TypeReg},
	} {
		var packed bytes.Buffer
		out := tar.NewWriter(&packed)
		for _, member := range []tar.Header{{Name: "metadata.yaml", Size: int64(len(about))}, {Name: "rootfs/", Typeflag: tar.TypeDir, Mode: 0o755}, h} {
			if err := out.WriteHeader(&member); err != nil {
				t.Fatal(err)
			}
			content := io.Reader(strings.NewReader(about))
			if member.Size != int64(len(about)) {
				content = io.MultiReader(strings.NewReader("architecture: mips"), bytes.NewReader(make([]byte, 3<<20)))
			}
			if member.Size > 0 {
				io.CopyN(out, content, min(member.Size, 3<<20))
			}
		}
		store := imagetest.Store(t)
		if got, err := LoadFor(context.Background(), store, &packed, nil, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, %v; want %q", h.Name, got, err, want)
		}
		if blobs, err := store.Blobs.All(); len(blobs) != 0 {
			t.Errorf("%s: %d files stay, %v", h.Name, len(blobs), err)
		}
	}
}
