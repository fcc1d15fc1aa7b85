package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/update/lab"
)

func TestAToolchainThatBreaksInitorderHoldsBackNoOtherUpdate(t *testing.T) {
	const standIn = "#!/bin/sh\n[ \"$2 $GOTOOLCHAIN\" != './scripts/initorder go1.99.1' ]\n"
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(dir+"/go", []byte(standIn), 0o755))
	require.NoError(t, os.WriteFile(dir+"/go.sum", nil, 0o644))
	require.NoError(t, os.WriteFile(dir+"/go.mod", []byte(trialModule), 0o644))
	t.Chdir(dir)
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	f := &goFixes{run: &run{terminal: lab.NewTerminal("test"), moduleFiles: map[string][]byte{"go.mod": []byte(trialModule), "go.sum": nil}}}

	toolchain, module := goUpdates{toolchain: "go1.99.1"}, goUpdates{modules: map[string]string{"example.com/lib": "v1.0.1"}}
	taken := f.extend(parseUpdates("go1.99.0", nil), []goUpdates{toolchain, module})
	require.Equal(t, goUpdates{toolchain: "go1.99.0", modules: module.modules}, taken)
	require.Equal(t, []goUpdates{toolchain}, f.broken)
}

const trialModule = "module example.com/node\n\nrequire example.com/lib v1.0.0\n"
