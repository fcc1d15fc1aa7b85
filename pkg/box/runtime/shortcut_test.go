package runtime

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/opencontainers/cgroups"
	"github.com/opencontainers/runc/libcontainer/specconv"
	"github.com/opencontainers/runtime-spec/specs-go"

	"github.com/corebox-os/corebox/pkg/box/spec"
)

// lookAround prints the mounts without their numbers, the devices, and what the filter allows.
const lookAround = `cut -d' ' -f4- /proc/self/mountinfo | sed -E 's/(shared|master):[0-9]+/\1/g' | grep -v /cgroup/unified | sort -k2
stat -c '%N %A %u:%g %t:%T' /dev/* /etc/* /new /new/*; ls /sys/class/net /dev/mqueue; unshare -U true`

// TestShortcuts runs containers both ways, and wants them to see the same.
func TestShortcuts(t *testing.T) {
	folder := t.TempDir()
	bind := func(source, place string, options ...string) specs.Mount {
		return specs.Mount{Type: "bind", Source: source, Destination: place, Options: append(options, "rbind")}
	}
	hosts := bind("/etc/passwd", "/etc/hosts", "rprivate")
	for _, test := range []struct {
		name   string
		host   container.HostConfig
		mounts []specs.Mount
		image  string // changes it
		from   string // the first mount that libcontainer does not make
		want   string
	}{
		{name: "usual", mounts: []specs.Mount{hosts}, from: "/dev/pts", want: "Operation not permitted"},
		{name: "volumes", mounts: []specs.Mount{bind(folder, "/new/a", "rro"), bind("/sys/fs", "/new/b", "rslave"), bind(folder, "/dev/shm")}, from: "/dev/pts"},
		{name: "read-only, with a device", from: "/dev/pts", want: "/dev/more crw-rw-rw- 0:0 1:5", host: container.HostConfig{ReadonlyRootfs: true, Resources: container.Resources{
			Devices: []container.DeviceMapping{{PathOnHost: "/dev/zero", PathInContainer: "/dev/more", CgroupPermissions: "r"}},
		}}},
		{name: "behind one that is not plain", mounts: []specs.Mount{bind(folder, "/new", "noexec"), hosts}, from: "/etc/hosts"},
		{name: "in a volume", mounts: []specs.Mount{bind(folder, "/etc"), hosts}},
		{name: "a link out of the image", mounts: []specs.Mount{hosts}, image: "ln -s ../../../../../new etc"},
		{name: "a link into /proc", mounts: []specs.Mount{hosts}, image: "mkdir etc; ln -s /proc/sysrq-trigger etc/hosts", want: "error mounting"},
		{name: "a link for /sys", image: "ln -s bin sys", want: "ordinary directory"},
	} {
		t.Run(test.name, func(t *testing.T) {
			bundle := t.TempDir()
			t.Chdir(bundle)
			s, err := spec.Make(spec.Input{
				Config: &container.Config{}, Host: &test.host, Args: []string{"/bin/sh", "-c", lookAround}, Rootfs: bundle + "/root", Mounts: test.mounts,
				Cgroup: fmt.Sprint("/shortcuts-", os.Getpid()), CgroupV2: cgroups.IsCgroup2UnifiedMode(), Allowed: spec.DefaultCapabilities(),
			})
			if err != nil {
				t.Fatal(err)
			}
			short, long := seen(t, s, test.image, true), seen(t, s, test.image, false)
			failed := strings.HasPrefix(long, "cannot start")
			if short != long || !strings.Contains(short, test.want) || failed && test.want == "" {
				t.Errorf("want %q; with shortcuts:\n%s\nwithout:\n%s", test.want, short, long)
			}
			config, err := specconv.CreateLibcontainerConfig(&specconv.CreateOpts{Spec: s})
			if err != nil {
				t.Fatal(err)
			}
			deferMounts(config)
			if from := append(slices.Clip(s.Mounts), specs.Mount{})[len(config.Mounts)].Destination; from != test.from {
				t.Errorf("the shortcut begins at %q, want %q", from, test.from)
			}
		})
	}
}

// seen runs a container in a new root folder, and returns what it prints, or why it does not start.
func seen(t *testing.T, s *specs.Spec, image string, shortcuts bool) string {
	t.Helper()
	if out, err := exec.Command("sh", "-ec", "rm -rf root; mkdir -p root/bin; cd root; cp /bin/busybox bin/sh; "+image).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	bundle := filepath.Dir(s.Root.Path)
	r := Runtime{Root: bundle + "/state"}
	text, err := json.Marshal(s)
	out, failed := os.Create("out")
	if err := cmp.Or(err, failed, os.WriteFile(specFile, text, 0o600), r.NoteHierarchies()); err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	if _, err := r.Run("test", Launch{Bundle: bundle, Streams: []*os.File{out, out, out}, Shortcuts: shortcuts}); err != nil {
		return err.Error()
	}
	printed, err := os.ReadFile("out")
	if err != nil || !strings.Contains(string(printed), " /dev/pts ") {
		t.Fatalf("it printed %q, %v", printed, err)
	}
	return string(printed)
}
