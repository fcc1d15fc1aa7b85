package tasks

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSignalsToABusyTaskCountAsOne(t *testing.T) {
	task := make(chan struct{}, 1)
	Wake(task)
	Wake(task)
	require.Len(t, task, 1)
}
