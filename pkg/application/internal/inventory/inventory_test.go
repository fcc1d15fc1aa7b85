package inventory

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

func TestOnlyOwnLeftoversCanBeDeleted(t *testing.T) {
	s := survey{items: []item{
		{Stored: project.Stored{Group: "shop", Path: "/left", Leftover: true}},
		{Stored: project.Stored{Group: "shop", Path: "/used"}},
		{Stored: project.Stored{Group: "shop", Path: "/external", Leftover: true, External: true}},
		{Stored: project.Stored{Group: "blog", Path: "/other", Leftover: true}},
	}}
	chosen, err := s.choose("shop", []string{"/left"})
	require.NoError(t, err)
	require.Equal(t, s.items[:1], chosen)
	for _, name := range []string{"/used", "/external", "/other", "/left/..", ""} {
		_, err := s.choose("shop", []string{"/left", name})
		require.ErrorContains(t, err, "nothing was deleted", name)
	}
}
