package box

import (
	"fmt"
	"strings"
	"testing"
)

func TestBakeOrder(t *testing.T) {
	file, err := readBakeFile(strings.NewReader(`{"target": {
		"app": {"contexts": {"a": "target:lib", "b": "target:base", "c": "dir"}}, "lib": {"contexts": {"a": "target:base"}}, "base": {},
		"hen": {"contexts": {"a": "target:egg"}}, "egg": {"contexts": {"a": "target:hen"}}, "lost": {"contexts": {"a": "target:none"}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	for targets, want := range map[string]string{
		"app":      "[base lib app] <nil>",
		"lib base": "[base lib] <nil>",
		"hen":      "[] the builds need each other: hen -> egg -> hen",
		"lost":     `[] service "none" has no build section`,
	} {
		if got := fmt.Sprintln(file.order(strings.Fields(targets), nil, nil)); got != want+"\n" {
			t.Errorf("%s: got %s, want %s", targets, got, want)
		}
	}
	if _, err := readBakeFile(strings.NewReader(`{"target": {"app": {"new-setting": 1}}}`)); err == nil {
		t.Error("a setting that a later Compose might write was ignored")
	}
}
