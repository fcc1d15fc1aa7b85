package delta

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
)

func TestReferenceZstdIsSmallerAndDecodes(t *testing.T) {
	need.Programs(t, "zstd")
	// A whole piece of the largest size, and a short one after it.
	dst := slices.Concat(make([]byte, MaxLiterals), payloadtest.Program(300, 0))
	patches, err := EncodeFull(t.Context(), "zstd", dst, MaxLiterals)
	require.NoError(t, err)
	require.Len(t, patches, 2)

	decoder := newDecoder(t)
	var decoded bytes.Buffer
	for _, patch := range patches {
		require.NoError(t, decoder.Decode(&decoded, nil, patch))
	}
	require.True(t, bytes.Equal(dst, decoded.Bytes()))
	builtIn := roundTrip(t, decoder, nil, dst, MaxLiterals)
	require.Less(t, len(slices.Concat(patches...)), len(slices.Concat(builtIn...)))
}

func TestWrongCompressorIsRefused(t *testing.T) {
	need.Programs(t, "zstd")
	for script, want := range map[string]string{
		"echo no such level >&2; exit 1": "no such level",
		"cat":                            "cannot decompress",
		"echo other | zstd":              "does not decompress to its input",
	} {
		program := filepath.Join(t.TempDir(), "compressor")
		require.NoError(t, os.WriteFile(program, []byte("#!/bin/sh\n"+script+"\n"), 0o700))
		_, err := EncodeFull(t.Context(), program, []byte("a root file system"), MaxLiterals)
		require.ErrorContains(t, err, want, script)
	}
}
