//go:build full

package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFates(t *testing.T) {
	p, err := instrument(inSample(t))
	require.NoError(t, err)
	r, err := openRecord(p.dir, false)
	require.NoError(t, err)
	require.NoError(t, options{}.try(p, p.mutants, r))
	for _, line := range sampleFates {
		want, name, _ := strings.Cut(line, " ")
		require.Equal(t, fate(want), r.fates["p/sample.go "+name], name)
	}
}

func TestOnlyAReasonExcusesASurvivor(t *testing.T) {
	sample, o := inSample(t, "p/sample.go decide"), options{mutants: regexp.MustCompile("")}
	reasons := map[string]string{"p/sample.go decide: force: true -> false": "why"}
	require.ErrorContains(t, o.check(sample, reasons), "1 mutants survive")
	reasons["p/sample.go decide: remove(file) -> dropped"] = "why"
	require.NoError(t, o.check(sample, reasons))
}
