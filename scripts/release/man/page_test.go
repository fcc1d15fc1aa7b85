package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/checks"
)

func TestManShowsTheHelp(t *testing.T) {
	need.Programs(t, "groff")
	const getHelp = `Usage: tool get [OPTION...] KEY
Print a key.

Options:
  --format FORMAT, -f FORMAT  .json or 'text' (default: "C:\n")
                              .so continued
  --help, -h                  show help

Example:
  tool get  ~/a
`
	program := checks.Command{Path: []string{"tool"}, Help: "Usage: tool COMMAND\nManage things.\n", Commands: []checks.Command{
		{Path: []string{"tool", "get"}, Help: getHelp},
		{Path: []string{"tool", "fetch"}, Help: strings.Replace(getHelp, "tool get", "tool fetch", 1)},
	}}
	groff := exec.CommandContext(t.Context(), "groff", "-ww", "-man", "-Tascii", "-P-cbou")
	groff.Stdin = strings.NewReader(page("tool", checks.Topics("tool", program), []string{"other", "tool"}))
	output, err := groff.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	const want = `TOOL(1) corebox manual TOOL(1) NAME tool - Manage things SYNOPSIS tool COMMAND DESCRIPTION Manage things. COMMANDS ` +
		`tool get tool get [OPTION...] KEY Print a key. Options: --format FORMAT, -f FORMAT .json or 'text' (default: "C:\n") .so continued ` +
		`Example: tool get ~/a tool fetch The same as tool get. SEE ALSO other(1) corebox TOOL(1)`
	if got := strings.Join(strings.Fields(string(output)), " "); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
