package project

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhatCannotBeConfined(t *testing.T) {
	for text, want := range map[string]string{
		`{"resources": {"networks": {"default": {"driver": "bridge"}}, "volumes": {"data": {"name": "data"}}}}`: "",
		`{"definition": {"network_mode": "host"}}`:                                                              "network_mode: host",
		`{"definition": {"network_mode": "container:vpn"}}`:                                                     "network_mode: container:vpn",
		`{"resources": {"networks": {"lan": {"driver": "macvlan"}}}}`:                                           "the macvlan network lan",
		`{"resources": {"networks": {"lan": {"driver": "ipvlan"}}}}`:                                            "the ipvlan network lan",
		`{"resources": {"volumes": {"data": {"name": "data", "driver_opts": {"type": "nfs"}}}}}`:                "the volume data, which is on another host",
	} {
		var s Service
		require.NoError(t, json.Unmarshal([]byte(text), &s))
		confined, isChanged := s.WithDefaultConfinement(true)
		require.True(t, isChanged)
		require.Equal(t, want, confined.WhyUnconfinable())
	}
}

func TestAFilesChoiceOfConfinementHolds(t *testing.T) {
	confined, _ := Service{}.WithDefaultConfinement(true)
	freed, isChanged := confined.WithDefaultConfinement(false)
	require.True(t, isChanged)
	_, isChanged = freed.WithDefaultConfinement(false)
	require.False(t, isChanged)
	_, isChanged = confined.WithDefaultConfinement(true)
	require.False(t, isChanged)
	require.Equal(t, Service{}.DefaultEgress(), freed.Egress())
	confined.EgressSettings.Confined, freed.EgressSettings.Unconfined = true, true
	_, isChanged = confined.WithDefaultConfinement(false)
	require.False(t, isChanged)
	_, isChanged = freed.WithDefaultConfinement(true)
	require.False(t, isChanged)
}
