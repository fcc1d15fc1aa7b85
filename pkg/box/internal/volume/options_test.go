package volume

import (
	"errors"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	api "github.com/moby/moby/api/types/volume"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/quota"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestEveryFieldIsClassified(t *testing.T) {
	applied, refused := []string{"Name", "DriverOpts", "Labels"}, []string{"Driver", "ClusterVolumeSpec"}
	for field := range reflect.TypeFor[api.CreateRequest]().Fields() {
		if !slices.Contains(slices.Concat(applied, refused), field.Name) {
			t.Errorf("%s is neither applied nor refused", field.Name)
		}
	}
}

func TestOptions(t *testing.T) {
	need.Root(t)
	s, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for want, options := range map[string]map[string]string{
		`"speed"`:    {"speed": "1"},
		`"device"`:   {"o": "uid=1000"},
		`"type"`:     {"device": "/dev/sdz"},
		`"uid=1000"`: {"type": "none", "device": "/srv", "o": "bind,uid=1000"},
		`"loop"`:     {"type": "ext4", "device": "/srv/image", "o": "loop"},
		`"size"`:     {"type": "tmpfs", "device": "tmpfs", "size": "1m"},
		`"much"`:     {"size": "much"},
	} {
		if _, err := s.Create("new", options, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %s named", options, err, want)
		}
	}
	// TestNode fills such a volume where there are quotas.
	if _, err := s.Create("limited", map[string]string{"size": "1m"}, nil); (err == nil) != (quota.Check(s.dir) == nil) {
		t.Errorf("size: %v", err)
	}
	if data, err := resolveServer("vers=4,addr=localhost"); data != "vers=4,addr=127.0.0.1" {
		t.Errorf("%s, %v", data, err)
	}

	options := map[string]string{"type": "none", "device": t.TempDir(), "o": "bind,ro"}
	_, created := s.Create("readonly", options, nil)
	dir, err := s.Mount("readonly", false)
	if err := errors.Join(created, err); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dir+"/file", nil, 0o600); !errors.Is(err, unix.EROFS) {
		t.Errorf("writing to a read-only volume: %v", err)
	}
	if s.Differs("readonly", options) || s.Differs("readonly", nil) || !s.Differs("readonly", map[string]string{"o": "bind"}) {
		t.Error("Differs does not compare the options")
	}
	if err := s.Remove("readonly"); err != nil {
		t.Error(err)
	}
}
