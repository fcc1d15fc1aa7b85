package spec

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestDeviceDirectory(t *testing.T) {
	need.Root(t)
	dir := t.TempDir()
	err := errors.Join(os.MkdirAll(dir+"/dri/below", 0o755), os.Mkdir(dir+"/empty", 0o755), os.WriteFile(dir+"/dri/text", nil, 0o600),
		unix.Mknod(dir+"/dri/a", unix.S_IFCHR, int(unix.Mkdev(1, 3))), unix.Mknod(dir+"/dri/below/b", unix.S_IFCHR, int(unix.Mkdev(1, 5))), os.Symlink("dri/a", dir+"/link"))
	if err != nil {
		t.Fatal(err)
	}
	const none = "[] not a device node"
	for name, want := range map[string]string{"dri": "[/dev/x/a 1:3 /dev/x/below/b 1:5] <nil>", "link": "[/dev/x 1:3] <nil>", "empty": none, "dri/text": none} {
		found, err := mapDevices(container.DeviceMapping{PathOnHost: dir + "/" + name, PathInContainer: "/dev/x"})
		var paths []string
		for _, d := range found {
			paths = append(paths, fmt.Sprintf("%s %d:%d", d.Path, d.Major, d.Minor))
		}
		if got := fmt.Sprint(paths, err); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}

	host := &container.HostConfig{Annotations: map[string]string{SystemAnnotation: "true"}, ReadonlyRootfs: true, CapAdd: []string{"SYS_TIME", "NET_ADMIN"}}
	host.Devices = []container.DeviceMapping{{PathOnHost: dir + "/dri"}, {PathOnHost: "/dev/null"}}
	in := Input{Config: &container.Config{}, Host: host, Allowed: []string{"CAP_SYS_TIME", "CAP_NET_ADMIN"}}
	if got := Ignored(in); len(got) != 3 || !strings.HasPrefix(got[0], "ReadonlyRootfs") || !strings.Contains(got[1], "SYS_TIME") || !strings.Contains(got[2], "/dri") {
		t.Errorf("in a system container: %q", got)
	}
	if host.UsernsMode = "host"; len(Ignored(in)) > 0 {
		t.Errorf("with --userns=host: %q", Ignored(in))
	}
}
