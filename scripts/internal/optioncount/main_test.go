package main

import (
	"maps"
	"testing"
)

func TestCount(t *testing.T) {
	counted := tally{missing: map[string]int{}, tools: map[string]*tool{
		"sudo": parseHelp("sudo", "  -u, --user=USER  run as USER\n"),
		"grep": parseHelp("grep", "  -q, --quiet  like -s\n  -e PATTERN  match\nExample:\n  -z\n"),
	}}
	counted.count([]byte(`grep -qe -x "$1"; a=$(sudo -u ops /bin/grep -qz --color=auto); grep x; grep -s -- -y; apt-get -y`))
	want := map[string]int{"grep -z": 1, "grep --color": 1, "grep -s": 1}
	if counted.calls != 5 || counted.withOptions != 4 || counted.lacking != 2 || !maps.Equal(counted.missing, want) {
		t.Errorf("%+v", counted)
	}
}
