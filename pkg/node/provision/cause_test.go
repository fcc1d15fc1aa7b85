package provision

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAUnitThatStopsWithAnotherIsNotBlamed(t *testing.T) {
	queue, stopped := unit{name: "queue.service", state: "inactive"}, errors.New("queue.service no longer runs")
	cache := unit{name: "cache.service", state: "failed", result: "exit-code", dependents: []string{queue.name}}
	blamed, err := firstCause([]unit{queue, cache}, queue, stopped)
	require.Equal(t, cache.name, blamed.name)
	require.EqualError(t, err, "cache.service failed (exit-code), so queue.service no longer runs")

	cache.state = "active"
	blamed, _ = firstCause([]unit{queue, cache}, queue, stopped)
	require.Equal(t, queue.name, blamed.name)
}
