package operation

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestAScriptFailsWithAnyLine(t *testing.T) {
	need.Programs(t, "bash")
	for script, fails := range map[string]bool{
		"false\ntrue": true, "false; true": true, "false && true\ntrue": true, "false | cat": true, "false && cat <<E\n1\nE\ntrue": true,
		"false || true\ntrue": false, "true && true # a && b\ntrue": false, "true && grep -qx 1 <<E\n1\nE\ntrue": false,
	} {
		words := strictly([]string{"bash", "-c", script})
		require.Equal(t, fails, exec.Command(words[0], words[1:]...).Run() != nil, words[2])
	}
	for _, shell := range []string{"bash -o pipefail -c", "bash -eu -c", "env bash --norc -uc"} {
		words := strictly(append(strings.Fields(shell), "false | cat; true"))
		require.Error(t, exec.Command(words[0], words[1:]...).Run(), shell)
	}
	require.Equal(t, []string{"psql", "-c", "select"}, strictly([]string{"psql", "-c", "select"}))
}

func TestAPipelineFailsAlsoInDash(t *testing.T) {
	need.Programs(t, "bash", "dash")
	words := strictly([]string{"dash", "-c", "false | cat"})
	require.Error(t, exec.Command(words[0], words[1:]...).Run())

	words = strictly([]string{"dash", "-c", `set -o pipefail || exit; echo 'a\tb' "it's $0 $1" | cat`, "name", "one word"})
	output, err := exec.Command(words[0], words[1:]...).Output()
	require.NoError(t, err)
	require.Equal(t, "a\tb it's name one word\n", string(output))
}
