package engine

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/egress"
	group "github.com/corebox-os/corebox/pkg/model/project"
)

func TestWhichContainersAreKeptFromTheMetadataService(t *testing.T) {
	for name, c := range map[string]struct {
		config Config
		labels map[string]string
		want   string
	}{
		"docker run":      {want: egress.NoMetadata},
		"it asks for it":  {labels: map[string]string{egress.MetadataLabel: "true"}},
		"a deploy's":      {labels: map[string]string{group.GroupLabel: "shop"}},
		"a confined one":  {labels: map[string]string{egress.Label: egress.Confined}, want: egress.Confined},
		"without filters": {config: Config{Open: true}},
	} {
		ask := container.CreateRequest{Config: &container.Config{Labels: c.labels}, HostConfig: &container.HostConfig{}}
		closes, err := (&Engine{config: c.config}).closesMetadata(ask)
		require.NoError(t, err, name)
		r := Record{Config: ask.Config, More: More{NoMetadata: closes}}
		require.Equal(t, c.want, r.limitLabels()[egress.Label], name)
	}
	fromImage := Record{Config: &container.Config{Labels: map[string]string{egress.MetadataLabel: "true"}}, More: More{NoMetadata: true}}
	require.Equal(t, egress.NoMetadata, fromImage.limitLabels()[egress.Label])
	require.NotContains(t, fromImage.Config.Labels, egress.Label, "clients see only their own labels")
}

func TestOnlyAnEngineOfAnEarlierReleaseKeepsUnitsOpen(t *testing.T) {
	for _, wasUsed := range []bool{false, true} {
		root, config := t.TempDir(), Config{Root: t.TempDir()}
		t.Setenv("COREBOX_ROOT", root)
		write := func(file string) {
			require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
			require.NoError(t, os.WriteFile(file, []byte("text"), 0o600))
		}
		write(root + "/etc/systemd/system/old.service")
		if wasUsed {
			write(filepath.Join(config.Root, databaseFile))
		}
		loadEarlierUnits(config)
		write(filepath.Join(config.Root, databaseFile))
		write(root + "/etc/systemd/system/new.service")

		restarted := &Engine{earlierUnits: loadEarlierUnits(config)}
		require.Equal(t, wasUsed, restarted.KeepsMetadataOpen("old.service"))
		require.False(t, restarted.KeepsMetadataOpen("new.service"))
	}
}
