package project

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhichPortsAreOnlyForOneClient(t *testing.T) {
	declared := []uint16{102, 21, 100, 101, 80, 81}
	require.Equal(t, []uint16{100, 101, 102}, PortsForOneClient(declared, []uint16{21, 101}))
	require.Equal(t, []uint16{100, 101, 102}, PortsForOneClient(declared, []uint16{80}), "two ports are no range")
	require.Empty(t, PortsForOneClient(declared, []uint16{21, 100, 101, 102}), "it serves on the whole range")
	require.Empty(t, PortsForOneClient(declared, []uint16{100}), "it serves only there")
}
