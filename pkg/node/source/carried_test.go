package source

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/internal/boot/live"
	"github.com/corebox-os/corebox/pkg/internal/testing/roottest"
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
