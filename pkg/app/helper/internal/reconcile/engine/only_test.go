package engine

import (
	"fmt"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/stretchr/testify/require"
)

func TestOneServiceCostsTheSameInAnyProject(t *testing.T) {
	allocations := func(services int) float64 {
		e := &Engine{project: &types.Project{Services: types.Services{}}}
		for i := range services {
			name := fmt.Sprint("s", i)
			e.project.Services[name] = types.ServiceConfig{Name: name, DependsOn: types.DependsOnConfig{"s1": {Required: true}}}
		}
		_, err := e.only(t.Context(), "absent")
		require.ErrorContains(t, err, "no such service")
		one, err := e.only(t.Context(), "s0")
		require.NoError(t, err)
		require.Equal(t, []string{"s0"}, one.ServiceNames())
		require.Empty(t, one.Services["s0"].DependsOn)
		require.Len(t, e.project.Services["s0"].DependsOn, 1)
		return testing.AllocsPerRun(5, func() { _, _ = e.only(t.Context(), "s0") })
	}
	require.Less(t, allocations(30), 2*allocations(3))
}
