package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyReachedCodeCounts(t *testing.T) {
	found, err := readVulnerabilities(strings.NewReader(`{"config": {}}
		{"osv": {"id": "GO-1", "affected": [{"package": {"name": "stdlib"}, "ranges": [{"events": [
			{"introduced": "0"}, {"fixed": "1.25.9"}, {"introduced": "1.26.0-0"}, {"fixed": "1.26.10"}]}]}]}}
		{"osv": {"id": "GO-2"}}
		{"finding": {"osv": "GO-2", "fixed_version": "v1.0.1", "trace": [{"module": "example.com/lib", "package": "example.com/lib"}]}}
		{"finding": {"osv": "GO-1", "fixed_version": "v1.26.10", "trace": [{"module": "stdlib", "function": "Get"}, {"module": "example.com/node"}]}}
		{"finding": {"osv": "GO-1", "fixed_version": "v1.26.10", "trace": [{"module": "stdlib", "function": "Post"}]}}`))
	require.NoError(t, err)
	require.Len(t, found, 1)
	require.Equal(t, "v1.26.10", found[0].fixed)
	for version, want := range map[string]bool{"go1.24.1": true, "go1.25.9": false, "go1.26.9": true, "go1.26.10 X:jsonv2": false} {
		require.Equal(t, want, found[0].affects(version), version)
	}
	for _, report := range []string{"", `{"config": {}} {"osv": {`} {
		_, err := readVulnerabilities(strings.NewReader(report))
		require.ErrorContains(t, err, "cannot read govulncheck's report")
	}
}

func TestUpdatesOnlyRise(t *testing.T) {
	base := parseUpdates("go1.26.8", []string{"a.example/x@v1.10.0"})
	merged := base.with(parseUpdates("go1.26.10", []string{"a.example/x@v1.9.0", "b.example/y@v0.1.0"})).with(goUpdates{toolchain: "go1.27.1"})
	require.Equal(t, "go1.26.10, a.example/x@v1.10.0, b.example/y@v0.1.0", merged.String())
	for _, text := range []string{"-replace=a@v1.0.0", "a.example/x@latest", "../x@v1.0.0", "a.example/x"} {
		require.False(t, isModuleUpdate(text), text)
	}
}
