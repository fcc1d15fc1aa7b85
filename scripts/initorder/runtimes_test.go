package main

import (
	"io"
	"io/fs"
	"maps"
	"os"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestOnlyATestedRuntimeGetsTheTable(t *testing.T) {
	tested := fstest.MapFS{"runtime/iface.go": {Data: []byte("var itabTable")}, "internal/abi/iface.go": {Data: []byte("type ITab struct {}")}}
	hash, err := hashRuntime(tested)
	require.NoError(t, err)
	testedRuntimes[hash] = "go0"
	defer delete(testedRuntimes, hash)
	with := func(name, text string) fs.FS {
		source := maps.Clone(tested)
		source[name] = &fstest.MapFile{Data: []byte(text)}
		return source
	}
	missing := t.TempDir() + "/program" // any attempt to change it fails

	require.ErrorIs(t, fillIfTested(missing, with("runtime/proc.go", "a fix of the scheduler"), io.Discard), fs.ErrNotExist)
	for name, text := range map[string]string{
		"runtime/iface.go": "var itabTable, other", "internal/abi/iface.go": "type ITab struct { more int }", "runtime/new.go": "md.itabsize",
	} {
		var notes strings.Builder
		require.NoError(t, fillIfTested(missing, with(name, text), &notes), name)
		require.Contains(t, notes.String(), "has no table of itabs", name)
	}
}

// Any other release of Go may be unknown, and must pass the tests all the same.
func TestTheReleaseInGoModIsATestedRuntime(t *testing.T) {
	module, err := os.ReadFile("../../go.mod")
	require.NoError(t, err)
	source, err := goSource()
	require.NoError(t, err)
	hash, err := hashRuntime(source)
	require.NoError(t, err)
	if strings.Contains(string(module), "\ngo "+strings.TrimPrefix(runtime.Version(), "go")+"\n") {
		require.Contains(t, testedRuntimes, hash)
	}
}
