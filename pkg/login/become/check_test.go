package become

import (
	"testing"
	"testing/fstest"
)

func TestCheckKeepsAnAdministrator(t *testing.T) {
	root := fstest.MapFS{
		"etc/passwd":  {Data: []byte("root:x:0:0::/:/\ncore:x:1:1::/:/\nops:x:2:2::/:/\n")},
		"etc/group":   {Data: []byte("wheel:x:27:core\nsudo:x:28:ops\n")},
		"etc/sudoers": {Data: []byte("%sudo ALL=(ALL) NOPASSWD: ALL\n")},
	}
	for text, passes := range map[string]bool{
		"%wheel ALL=(ALL) ALL":                   true,
		"guest ALL=(ALL) ALL":                    true,
		"ALL ALL=(ALL) !ALL":                     true, // which means the same everywhere
		"%wheel, %sudo ALL=(ALL) ALL":            true,
		"Defaults noexec":                        true,
		"ALL ALL=(ALL) NOEXEC: ALL":              false,
		"ops ALL=(ALL) ALL\ncore ALL=(ALL) !ALL": false,
	} {
		if _, _, err := (Check{Root: root, Group: "wheel", File: "new", Text: text}).Run(); (err == nil) != passes {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestWhatACheckRefuses(t *testing.T) {
	const rule = "core ALL=NOPASSWD: ALL"
	for _, test := range []struct {
		installed, text string
		strict, passes  bool
	}{
		{"", rule, true, true},
		{"", "core ALL", false, false},
		{"", "core ALL=NOPASSWD: UNDEFINED", false, true},
		{"", "core ALL=NOPASSWD: UNDEFINED", true, false},
		{"", "Defaults fqdn", true, true},
		{"", "Defaults requiretty, fqdn", false, true},
		{"", "Defaults fqdn\ncore ALL=!ALL", false, false},
		{"core ALL=!ALL", "core ALL=NOEXEC: ALL", false, true}, // there was none to lose
	} {
		_, _, err := Check{Root: hostWith(test.installed), Group: "wheel", File: "new", Text: test.text, Strict: test.strict}.Run()
		if (err == nil) != test.passes {
			t.Errorf("%+v: %v", test, err)
		}
	}
}
