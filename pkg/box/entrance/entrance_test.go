package entrance

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAnEntranceIsOpenOnlyWithoutItsFile(t *testing.T) {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	require.Equal(t, Open, Read(l))
	require.NoError(t, os.MkdirAll(l.Path(), 0o755))
	for _, s := range []State{Draining, Closed, Open, Open, Closed} {
		require.NoError(t, Write(l, s))
		require.Equal(t, s, Read(l))
		require.Equal(t, s != Open, CheckOpen(l) != nil)
	}
	require.NoError(t, os.Truncate(l.Path(file), 0))
	require.Equal(t, Closed, Read(l))
	require.NoError(t, os.Remove(l.Path(file)))
	require.NoError(t, os.Mkdir(l.Path(file), 0o755))
	require.Equal(t, Closed, Read(l))
	require.NoError(t, Write(l, Open))
	require.False(t, IsClosed(l))
}

func TestWhatIsNoGroupHasNoEntrance(t *testing.T) {
	none := projectdir.Local{Root: t.TempDir()}
	require.NoError(t, os.MkdirAll(none.Path(), 0o755))
	require.NoError(t, os.WriteFile(none.Path(file), nil, 0o644))
	require.Equal(t, Open, Read(none))
	require.Equal(t, Open, Read(projectdir.Local{Root: none.Root, Group: file}), "its directory is a file")
}

func TestObstacles(t *testing.T) {
	service := func(image, mode string) (s project.Service) {
		s.Definition = project.Definition{"network_mode": []byte(`"` + mode + `"`)}
		s.Images = []project.Image{{Name: image}}
		return s
	}
	require.Empty(t, Obstacle(service("nginx:1", "")))
	require.Empty(t, Obstacle(service("nginx:1", "service:vpn")))
	require.Contains(t, Obstacle(service("nginx:1", "host")), "node's network")
	require.Contains(t, Obstacle(service("nginx:1", "container:vpn")), "another container")
	require.Contains(t, Obstacle(service("docker.io/cloudflare/cloudflared:latest", "")), "tunnel")
}

func TestTheCauseOfAStuckWayBackEndsWithItsHalt(t *testing.T) {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	require.NoError(t, os.MkdirAll(l.Path(), 0o755))
	for _, end := range []func() error{func() error { return SetHalted(l, false) }, func() error { return Write(l, Open) }} {
		require.NoError(t, SetHalted(l, true))
		require.Empty(t, WhyStuck(l))
		require.NoError(t, SetStuck(l, "503"))
		require.Equal(t, "503", WhyStuck(l))
		require.NoError(t, end())
		require.Empty(t, WhyStuck(l))
	}
}
