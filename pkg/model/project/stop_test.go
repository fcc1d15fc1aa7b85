package project

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStartUndoesStop(t *testing.T) {
	for _, text := range []string{
		`{"definition":{}}`,
		`{"definition":{"deploy":{"replicas":3}},"lock":{"name":"l"}}`,
		`{"definition":{"scale":0,"x-corebox":{"job":{"schedule":"daily"}}}}`,
		`{"definition":{"x-corebox":{"backup":{"schedule":"daily"}}}}`,
	} {
		s, err := ParseService(Pack([]byte(text)))
		require.NoError(t, err)
		stopped := s.Stop().Stop()
		require.Equal(t, s.Summary(), stopped.Summary())
		require.True(t, stopped.IsStopped())
		require.False(t, s.IsStopped())
		require.Zero(t, stopped.Scale())
		require.Nil(t, stopped.Lock)
		require.Empty(t, stopped.Tasks().When())
		require.Equal(t, s, stopped.Start().Start())
	}
}
