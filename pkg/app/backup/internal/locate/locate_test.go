package locate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestTargetsHaveDistinctNames(t *testing.T) {
	require.Equal(t, "var-lib-a%2Db%2A", StagedName("/var/lib/a-b*"))
}

func TestADumpDoesNotStandForADirectoryOfTheSystem(t *testing.T) {
	s := spec.Service{Service: &project.Service{}}
	for _, source := range []string{"/etc/shop-keys", "/srv/db"} {
		s.Mounts = append(s.Mounts, spec.Mount{MountedPlace: spec.MountedPlace{Target: source, Source: source}})
	}
	require.Equal(t, []string{"/etc/shop-keys", "/srv/db"}, WritableDirs(s, false))
	require.Equal(t, []string{"/srv/db"}, WritableDirs(s, true))
}
