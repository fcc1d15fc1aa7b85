package apps

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestTheNodesOwnResticKeepsNoNodeInTheCluster(t *testing.T) {
	require.False(t, IsByHand(map[string]string{rehearsal.ExemptLabel: "restic"}))
	require.False(t, IsByHand(map[string]string{project.GroupLabel: "shop"}))
	require.True(t, IsByHand(map[string]string{"com.docker.compose.project": "adminer"}))
}
