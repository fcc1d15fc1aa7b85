package subset

import (
	"fmt"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/stretchr/testify/require"
)

func TestOneServiceCostsTheSameInAnyProject(t *testing.T) {
	allocations := func(services int) float64 {
		all := &types.Project{Services: types.Services{}}
		for i := range services {
			name := fmt.Sprint("s", i)
			all.Services[name] = types.ServiceConfig{Name: name, DependsOn: types.DependsOnConfig{"s1": {Required: true}}}
		}
		_, err := Only(all, "absent")
		require.ErrorContains(t, err, "no such service")
		one, err := Only(all, "s0")
		require.NoError(t, err)
		require.Equal(t, []string{"s0"}, one.ServiceNames())
		require.Empty(t, one.Services["s0"].DependsOn)
		require.Len(t, all.Services["s0"].DependsOn, 1)
		return testing.AllocsPerRun(5, func() { _, _ = Only(all, "s0") })
	}
	require.Less(t, allocations(30), 2*allocations(3))
}
