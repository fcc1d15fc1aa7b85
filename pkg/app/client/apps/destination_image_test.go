package apps

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestARecoveryNeedsNoEarlierDigestOfRestic(t *testing.T) {
	current := &project.Image{Name: project.DefaultRestic, Pinned: "restic/restic@sha256:2"}
	dropped := &project.Image{Name: project.DefaultRestic, Pinned: "restic/restic@sha256:1"}
	chosen := &project.Image{Name: "example.com/with-rclone:1", Pinned: "example.com/with-rclone@sha256:3"}
	require.Same(t, current, resticFor(dropped, current))
	require.Same(t, current, resticFor(nil, current))
	require.Same(t, current, resticFor(&project.Image{Name: project.FormerRestic}, current))
	require.Same(t, chosen, resticFor(chosen, current))
}
