//go:build full

package helper_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestALeftoverGoesIntoAVolume(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=shop").first
	deploy := func(keys string) string {
		n.deploy("shop", "services: {web: {<<: *app, "+keys+"}}\nvolumes: {data: {}}")
		return "cd shop; appctl deploy 2>&1 "
	}
	n.says(deploy("volumes: ['data:/data']"))
	n.inside("web", "busybox mkdir -p /app/data; echo rows >/app/data/shop.db")
	n.refuses(deploy("volumes: ['data:/data'], environment: {A: b}"), "starts without /app/data", "appctl salvage")
	n.says(deploy("volumes: ['data:/app/data']"), "are copied into the new mount")
	require.Equal(t, "rows", n.inside("web", "cat /app/data/shop.db"))

	n.inside("web", "echo old >/notes.db; echo new >/app/data/notes.db")
	n.says(deploy("volumes: ['data:/app/data'], environment: {A: b}")+"--yes", "appctl salvage web")
	const salvage = "appctl salvage -p shop web /notes.db /app/data 2>&1 "
	n.refuses(salvage, "add --yes")
	n.says(salvage+"--dry-run --yes", "this copies /notes.db")
	require.Equal(t, "new", n.inside("web", "cat /app/data/notes.db"))
	n.says(salvage+"--yes", "in their way")
	require.Equal(t, "old", n.inside("web", "cat /app/data/notes.db"))
}
