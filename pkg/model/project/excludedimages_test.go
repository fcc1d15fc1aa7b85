package project

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhichNamesExcludeAnImage(t *testing.T) {
	image := Image{Name: "ollama/ollama:0.5", Pinned: "docker.io/ollama/ollama:0.5@sha256:0a"}
	for pattern, matches := range map[string]bool{
		"ollama/ollama": true, "ollama/ollama:0.5": true, "docker.io/ollama/ollama": true, "ollama/*": true, "*": true,
		"ollama": false, "ollama/ollama:0": false, "ollama/olla": false, "ollama.ollama": false, "": false, "(": false,
	} {
		require.Equal(t, matches, ClusterBackup{ExcludedImages: []string{pattern}}.ExcludesImage(image), pattern)
	}
}
