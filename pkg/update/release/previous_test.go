package release

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/version"
)

func TestAChannelGoesByWayOfRelease090(t *testing.T) {
	const units = "usr/lib/systemd/system/"
	image := func(names ...string) age {
		root := fstest.MapFS{}
		for _, name := range names {
			root[name] = &fstest.MapFile{}
		}
		return ageOf(root)
	}
	of080, of090, own := image(units+"corebox.target"), image(units+"corebox.target", units+"updated.timer"), ageOf(os.DirFS("../../../rootfs"))
	s := step{name: "3", channels: []string{"stable"}}
	s.previous.image.Version = "1"
	err := s.checkAges(of080, own)
	require.ErrorIs(t, err, version.ErrTooOld)
	require.ErrorContains(t, err, "cannot offer 3 after 1 on stable")
	for _, ages := range [][2]age{{of080, of090}, {of090, own}, {own, own}, {image(), own}} {
		require.NoError(t, s.checkAges(ages[0], ages[1]))
	}
}
