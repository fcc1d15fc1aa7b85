package main

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestExamples(t *testing.T) {
	const page = "```sh\nls\n```\n1. A step:\n   ```yaml\n   variant: flatcar\n   ```\n" +
		"----\nvariant: fcos\nversion: {butane-latest-stable-spec}\n----\n```\nvariant: openshift\n```\nvariant: fcos\n"
	want := []example{{5, "variant: flatcar\n"}, {8, "variant: fcos\nversion: 1.7.0\n"}}
	if got := examples(page); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestIsTemplate(t *testing.T) {
	if !isTemplate("files:\n  - path: /etc/${name}") || isTemplate("- path: /etc/a\n  contents: {inline: $HOME}") {
		t.Error("only a variable in a path makes a template")
	}
}

func TestComplete(t *testing.T) {
	text, files := complete(`passwd:
  users:
    - ssh_authorized_keys:
        - "ssh-rsa AAAA..."
        - ` + standInKey + ` whole
      ssh_authorized_keys_local: [id.pub]
storage:
  trees: [{local: ./tree}]
  files: [{contents: {local: a/b}}]
`)
	if strings.Contains(text, "...") || !strings.Contains(text, " whole\n") {
		t.Errorf("only the abbreviated key must be replaced:\n%s", text)
	}
	want := []string{"a/b", "id.pub", "tree/etc/stand-in"}
	if got := slices.Sorted(maps.Keys(files)); !slices.Equal(got, want) {
		t.Errorf("got the files %q, want %q", got, want)
	}
}
