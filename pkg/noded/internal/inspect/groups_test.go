package inspect

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestADeployerAsksOnlyAboutItsGroupsWhereTheyRun(t *testing.T) {
	f := newFixture(t, "")
	for _, group := range []string{"shop", "other"} {
		file := f.root.Path(project.AssignmentPath(group))
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
		require.NoError(t, os.WriteFile(file, nil, 0o600))
	}
	f.checkDeployer("shop,elsewhere", map[string]bool{
		"POST /v1/groups/shop/foresee":             true,
		"POST /v1/groups/shop/repair":              true,
		"GET /v1/groups/elsewhere/visits":          true,
		"POST /v1/groups/other/repair":             false,
		"POST /v1/groups/shop%2F..%2Fother/repair": false,
		"POST /v1/groups/elsewhere/foresee":        false,
		"POST /v1/groups/elsewhere/repair":         false,
		"POST /v1/groups/shop/../../reboot":        false,
		"POST /v1/groups/shop/":                    false,
		"POST /v1/restart":                         false,
		"GET /v1/logs":                             false,
		"GET /v1/groups/blog/visits":               false,
	})
}
