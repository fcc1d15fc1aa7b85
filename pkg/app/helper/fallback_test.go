//go:build full

package helper_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/version"
)

// fallbackRelease is the release that a node can fall back to.
const fallbackRelease = version.Previous

// programsOf returns a directory with the programs of a release.
func programsOf(t *testing.T, version string) string {
	build := exec.Command("../../../scripts/released", "binary", version)
	build.Stderr = t.Output()
	output, err := build.Output()
	require.NoError(t, err)
	released := t.TempDir()
	for _, name := range []string{"box", "boxd", "noded", "nodectl"} {
		require.NoError(t, os.Symlink(filepath.Join(strings.TrimSpace(string(output)), "corebox"), filepath.Join(released, name)))
	}
	return released
}

// bootInto does what a reboot into other programs does, or with "" into these.
func (n *node) bootInto(programs string) {
	n.restartEngine(programs)
	n.MustRun("box", "group", "compose", "boot")
	n.StartUnit("noded")
	n.await(n.Name+" "+n.Address.String()+" healthy", "nodectl nodes")
}

// restartEngine leaves a node with boxd, but with no noded and no running container.
func (n *node) restartEngine(programs string) {
	n.StopUnit("noded", syscall.SIGTERM)
	n.sh("box ps -q | xargs -r box kill")
	n.stopEngine()
	n.Programs = programs
	n.startEngine()
}

func TestLargeFilesAndAKeptImageAfterAFallback(t *testing.T) {
	t.Parallel()
	released := programsOf(t, fallbackRelease)
	n := newLab(t, "role=shop").first
	// The video is too large for a definition.
	n.sh("mkdir -p site/www site/seed; head -c 30000000 /dev/zero >site/www/video; echo home >site/www/index; echo seed >site/seed/rows")
	site := n.deploy("site", "services: {web: {<<: *app, volumes: ['./www:/www:ro', ./seed:/seed]}}")
	n.says(site)
	n.push("db:latest", "1")
	n.says(n.deploy("shop", database("latest", "sleep 9999")))
	n.push("db:latest", "2")
	n.refuses(n.deploy("shop", database("latest", "cat /absent")), "service db keeps the image")
	n.says("nodectl group status shop", "current service db keeps the image")
	require.NoError(t, n.registry.Close())

	for _, programs := range []string{released, ""} {
		n.bootInto(programs)
		n.says("box exec shop-db-1 cat /version /data/format", "2 2")
		n.says("box exec site-web-1 sh -c 'cat /www/index /seed/rows; busybox wc -c </www/video'", "home seed 30000000")
	}
	n.sh("echo next >site/seed/rows")
	n.says(site+"; box exec site-web-1 cat /seed/rows", "next")
	// With the registry down, the tag stands for the kept image.
	require.NotContains(t, n.says(n.deploy("shop", database("latest", "sleep 9998"))+"; nodectl group status shop"), "keeps the image")
	n.says("box exec shop-db-1 cat /version", "2")
}
