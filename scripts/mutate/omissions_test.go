package main

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKindsOfOmissions(t *testing.T) {
	inSample(t)
	require.NoError(t, os.WriteFile("p/act.go", []byte(`package sample

import ("errors"; "os"; "slices")

func act(age int, salt, secret []byte) error {
	if age == 0 {
		return nil
	}
	if age > 9 || salt == nil && secret != nil {
		return errors.New("refused")
	}
	if err := check(age); err != nil {
		return err
	}
	return os.WriteFile("hash", slices.Concat(salt, secret), 0o600)
}
`), 0o644))
	targets, err := parseGuards("p\n  act.go act!\n")
	require.NoError(t, err)
	p, err := instrument(targets[0])
	require.NoError(t, err)
	var names []string
	for _, m := range p.mutants {
		names = append(names, strings.TrimPrefix(m.name, "p/act.go act: "))
	}
	require.Equal(t, []string{
		"age > 9 -> skipped", "salt == nil && secret != nil -> skipped", "check(age) -> ignored", "salt -> left out", "secret -> left out",
	}, names)
}
