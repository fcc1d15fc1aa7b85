package projectdir

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestPruneKeepsTheDefinitionsOfTheAssignment(t *testing.T) {
	l := Local{Root: t.TempDir(), Group: "shop"}
	fsynctest.Write(t, l.DefinitionPath(""), "used unused")
	fsynctest.Write(t, l.Root, project.AssignmentPath("shop")+"={")
	require.Error(t, l.Prune())
	require.Equal(t, "unused used", fsynctest.Files(t, l.DefinitionPath("")))

	text, err := json.Marshal(project.Assignment{Services: []project.Assigned{{Name: "db", DefinitionID: "used"}}})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(l.Root, project.AssignmentPath("shop")), text, 0o600))
	require.NoError(t, l.Prune())
	require.Equal(t, "used", fsynctest.Files(t, l.DefinitionPath("")))
}
