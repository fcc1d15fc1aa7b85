package appstatus

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARestartTakesItsDependentsAlong(t *testing.T) {
	a := Application{Services: []Service{
		{Name: "db"}, {Name: "cache"}, {Name: "api", restartsWith: []string{"db"}}, {Name: "web", restartsWith: []string{"cache", "api"}},
	}}
	require.Equal(t, []string{"db", "api", "web"}, a.WithDependents(a.Services[:1]))
	require.Equal(t, []string{"web"}, a.WithDependents(a.Services[3:]))
	require.Len(t, a.WithDependents(a.Services), 4)
}
