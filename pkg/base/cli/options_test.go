package cli

import (
	"bufio"
	"bytes"
	"errors"
	"strings"
	"testing"
)

func TestFunc(t *testing.T) {
	for args, want := range map[string]string{
		"a -i -f":           "force []",
		"-fi":               "ask []",
		"--color -f x":      "force [color=]",
		"--color=never":     " [color=never]",
		"--color=sometimes": `invalid value "sometimes" for option --color: it is always or never`,
		"--x":               "unknown option --x; see 'rm --help'",
		"-i=x":              "unknown option -=; see 'rm --help'",
	} {
		var mode string
		var colors []string
		c := &Call{Name: "rm", Args: strings.Fields(args)}
		o := c.Options("", "")
		o.Func(func(string) error { mode = "force"; return nil }, 'f', "force", "", "")
		o.Func(func(string) error { mode = "ask"; return nil }, 'i', "", "", "")
		o.Func(func(when string) error {
			if when == "sometimes" {
				return errors.New("it is always or never")
			}
			colors = append(colors, "color="+when)
			return nil
		}, 0, "color", "[WHEN]", "")
		_, err := o.Parse()
		got := mode + " [" + strings.Join(colors, " ") + "]"
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("rm %s: %s, want %s", args, got, want)
		}
	}
}

func TestHelpOfOptionalArgument(t *testing.T) {
	var out bytes.Buffer
	c := &Call{Name: "ls", Out: bufio.NewWriter(&out)}
	o := c.Options("", "ls")
	o.Func(nil, 0, "color", "[WHEN]", "colour names")
	o.PrintHelp()
	c.Out.Flush()
	if want := "--color[=WHEN] "; !strings.Contains(out.String(), want) {
		t.Errorf("%q is not in the help:\n%s", want, &out)
	}
}
