package engine

import (
	"testing"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/stretchr/testify/require"
)

// Compose resolves volumes_from and network_mode only to the containers of services that its project knows.
func TestTheOtherServicesStayKnownWhenOneIsSelected(t *testing.T) {
	e := &Engine{project: &types.Project{Services: types.Services{
		"vpn": {Name: "vpn"},
		"web": {Name: "web", NetworkMode: "service:vpn", DependsOn: types.DependsOnConfig{"vpn": {Required: true}}},
	}}}
	one, err := e.only(t.Context(), "web")
	require.NoError(t, err)
	require.Equal(t, []string{"web"}, one.ServiceNames())
	require.Equal(t, []string{"vpn"}, one.DisabledServiceNames())
}
