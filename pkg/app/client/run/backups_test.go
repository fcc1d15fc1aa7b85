package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

func TestARepairWaitsOnlyForWhatCanHealItsRepository(t *testing.T) {
	shared := project.Service{Name: "db", Inherited: &project.Backup{IsInherited: true}}
	own := projecttest.WithBackup(project.Service{Name: "own"}, project.Backup{Repository: "/own"})
	up, down := func(string) bool { return true }, func(string) bool { return false }
	require.True(t, mayHeal([]project.Service{own, shared}, up))
	require.False(t, mayHeal([]project.Service{own, shared}, down), "or no repair would ever end")
	require.False(t, mayHeal([]project.Service{own}, up))
	require.False(t, mayHeal(nil, up))
}
