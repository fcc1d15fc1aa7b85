package verb

import (
	"bufio"
	"fmt"
	"strings"
	"testing"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

func TestHabits(t *testing.T) {
	for line, want := range map[string]string{
		"token --ttl 7d":     "168h0m0s",
		"token --ttl 1d12h":  "36h0m0s",
		"token --ttl 90m":    "1h30m0s",
		"token --ttl 1d-1h":  `for flag --ttl: "1d-1h" is not a duration`,
		"token --ttl":        "needs an argument: --ttl",
		"token --lifetime 1": "not defined: --lifetime",
		"token --x":          "not defined: --x",
		"token -nope":        "not defined: -nope",
		"token -ttl":         "needs an argument: -ttl",
		"token -x":           "not defined: -x",
		"token --uses x":     `"x" for flag --uses: expected a whole number`,
		"token --new=x":      "expected true or false",
		"--ttl 1h tokn":      "--ttl needs a command, which is missing or unknown",
		"--help tokn":        "unknown command tokn: did you mean 'tool token'?",
		"token --help x":     "Usage: tool token",
		"help":               "Usage: tool COMMAND",
		"help token":         "Usage: tool token",
	} {
		var out strings.Builder
		c := &cli.Call{Name: "tool", Args: strings.Fields(line), Out: bufio.NewWriter(&out), Err: &out}
		err := Run(c, &ucli.App{Commands: []*ucli.Command{{
			Name: "token", Flags: []ucli.Flag{&ucli.DurationFlag{Name: "ttl"}, &ucli.IntFlag{Name: "uses"}, &ucli.BoolFlag{Name: "new"}},
			Action: func(ctx *ucli.Context) error {
				_, err := fmt.Fprint(&out, ctx.Duration("ttl"))
				return err
			},
		}}})
		if got := fmt.Sprint(c.Out.Flush(), out.String(), err); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
