package source

import (
	"net/http"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/testbed/roottest"
)

// TestACarriedSeedComesFirst has no /sys, so looking for a drive would fail.
func TestACarriedSeedComesFirst(t *testing.T) {
	root := roottest.Enter(t)
	given := Data{Name: "install", Hostname: "web", Files: []File{{"/etc/key", "secret", true}}}
	files, _ := given.Seed()
	for _, f := range files {
		root.Write(live.ESPDir+"/"+f.Path, string(f.Data))
	}
	found, err := Drives()
	require.NoError(t, err)
	require.Equal(t, given.Files, found.Files)
	require.Equal(t, "web", found.Hostname)
}

func TestACarriedSeedTakesNothingFromThePlatform(t *testing.T) {
	for _, platform := range []string{"hetzner", "vmware"} {
		service := http.FileServerFS(files("hetzner/v1/metadata", "public-keys: [removed]"))
		h := host(t, files("proc/cmdline", "ignition.platform.id="+platform), service.ServeHTTP)
		h.GuestInfo = func(name string) (string, error) { return map[string]string{"guestinfo.userdata": "old"}[name], nil }
		h.Drives = func() (Data, error) {
			return noCloud(installedLabel, SeedDir).read(files(SeedDir+"/meta-data", "public-keys: [own]", SeedDir+"/files", `[{"path": "/etc/a"}]`))
		}
		require.Equal(t, "  [own] <nil>", summary(h.Find(t.Context())), platform)
	}
}

func TestACarriedSeedIsFoundOnTheESP(t *testing.T) {
	for want, carried := range map[bool][]File{false: nil, true: {{Path: "/etc/a"}}} {
		partition, err := os.Create(t.TempDir() + "/esp")
		require.NoError(t, err)
		volume := fat.Volume{Size: 300 << 20, Sector: 512}
		seed, _ := Data{Name: "install", Files: carried}.Seed()
		require.NoError(t, partition.Truncate(volume.Size))
		require.NoError(t, fat.Format(partition, volume, seed))
		require.NoError(t, partition.Close())
		require.Equal(t, want, hasCarried(partition.Name()))
	}
}
