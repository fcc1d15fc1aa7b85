package issue

import (
	"fmt"
	"testing"
	"testing/fstest"
)

func TestRead(t *testing.T) {
	root := fstest.MapFS{}
	for name, text := range map[string]string{
		"etc/issue": "welcome\n", "run/issue.d/50-keys.issue": "keys\n", "run/issue.d/20-first.issue": "hidden\n",
		"etc/issue.d/20-first.issue": "first\n", "etc/issue.d/readme": "no\n",
	} {
		root[name] = &fstest.MapFile{Data: []byte(text)}
	}
	if got := Read(root); got != "welcome\nfirst\nkeys\n" {
		t.Errorf("Read gave %q", got)
	}
	if got := Read(fstest.MapFS{}); got != "" {
		t.Errorf("Read of nothing gave %q", got)
	}
}

func TestExpand(t *testing.T) {
	facts := Facts{
		Plain:   map[byte]string{'l': "ttyS0", 'n': "node1", 's': "Linux", 'r': "6.12"},
		Address: func(card string, version int) string { return fmt.Sprintf("<%s %d>", card, version) },
		OS:      func(name string) string { return "[" + name + "]" },
	}
	for text, want := range map[string]string{
		`\n \l`:                 "node1 ttyS0",
		`\s \r`:                 "Linux 6.12",
		`\4 \6{eth0}`:           "< 4> <eth0 6>",
		`\S \S{VERSION}`:        "[] [VERSION]",
		`\n{x}`:                 "node1{x}",
		`\4{open`:               "< 4>{open",
		`\\n \z \e[1m`:          "\\n \\z \x1b[1m",
		"ends in a backslash\\": "ends in a backslash",
	} {
		if got := facts.Expand(text); got != want {
			t.Errorf("Expand(%q) = %q, want %q", text, got, want)
		}
	}
}
