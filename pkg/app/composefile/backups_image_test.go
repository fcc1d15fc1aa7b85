package composefile

import (
	"testing"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAChosenResticIsNotTakenForTheFormerDefault(t *testing.T) {
	for given, want := range map[string]string{"": project.DefaultRestic, project.FormerRestic: "restic/restic:0.18.1"} {
		b, err := readBackup(types.ServiceConfig{Extensions: types.Extensions{extension: map[string]any{backupKey: map[string]any{"image": given}}}})
		require.NoError(t, err)
		require.Equal(t, want, b.Image)
	}
}
