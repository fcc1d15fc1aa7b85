package health

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLinesThatDependOnEachOther(t *testing.T) {
	expect := func(text string, passes bool) {
		checks, err := Load(write(t, map[string]string{"etc/a": text}))
		require.NoError(t, err)
		failures := Run(t.Context(), checks)
		require.Equal(t, passes, len(failures) == 0, "%s\n%v", text, failures)
	}
	for text, passes := range map[string]bool{
		"v=$(echo 6)\ntest \"$v\" != 6":       false,
		"export v=6\r\ntest $v = 6\r\n":       true,
		"cd / || exit 1\ntest $PWD = /":       true,
		"set -e\nfalse; true":                 false,
		"set -e\ntrue # it's up":              true,
		"false\ntrue":                         false,
		"v=1\n! true\ntrue":                   false,
		"v=1\nfalse && true\ntrue":            false,
		"v=1\nfalse; true\n! false":           true,
		"false\ntrue || exit $?":              false,
		"exec true\nfalse":                    false,
		"v=1\nfalse || exit 0; true\nfalse\n": false,
	} {
		expect(text, passes)
		expect("#!/bin/sh\n"+text, passes)
	}
	for text, passes := range map[string]bool{
		"if true; then\nexit 1\nfi":     false,
		"if false; then\nexit 1\nfi":    true,
		"if true; then":                 false,
		"test 1 \\\n= 1":                true,
		"grep -q a <<E\na\nE\ntrue":     true,
		"grep -q b <<E\na\nE\ntrue":     false,
		"false && exit 1\ntest -f $0":   true,
		"false || exit 0\nfalse":        true,
		"false\ntest $? = 1 || exit 1 ": true,
	} {
		expect("#!/usr/bin/env bash\n"+text, passes)
	}
	expect("v=1\nfalse || exit 0\nfalse", false)
	expect("#!/bin/sh -e\nfalse; true", false)
	expect("#!/bin/cat\nfalse", true)
	expect("#!/bin/false\ntrue", false)
}
