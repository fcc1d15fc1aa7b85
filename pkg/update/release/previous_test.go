package release

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/version"
)

func TestAChannelGoesByWayOfThePreviousRelease(t *testing.T) {
	root := fstest.MapFS{}
	foreign := ageOf(root)
	root["usr/lib/systemd/system/corebox.target"] = &fstest.MapFile{}
	older := ageOf(root)
	root["usr/lib/corebox/upgrades-from"] = &fstest.MapFile{Data: []byte("0.9.0\n")}
	previous, own := ageOf(root), ageOf(os.DirFS("../../../rootfs"))
	s := step{name: "3", channels: []string{"stable"}}
	s.previous.image.Version = "1"
	err := s.checkAges(older, own)
	require.ErrorIs(t, err, version.ErrTooOld)
	require.ErrorContains(t, err, "cannot offer 3 after 1 on stable")
	for _, ages := range [][2]age{{older, previous}, {previous, own}, {own, own}, {foreign, own}} {
		require.NoError(t, s.checkAges(ages[0], ages[1]))
	}
}
