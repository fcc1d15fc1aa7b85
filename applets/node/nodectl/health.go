//go:build !client

package nodectl

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"strings"

	ucli "github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/update/health"
)

// A checkResult is one element of `nodectl health -o json`.
type checkResult struct {
	Name   string   `json:"name"`
	Passed bool     `json:"passed"`
	Errors []string `json:"errors,omitempty"`
}

// runnable sets aside the checks that a user cannot run.
func runnable(all []health.Check, uid int) (checks []health.Check, skipped []string) {
	for _, check := range all {
		if check.NeedsRoot && uid != 0 {
			skipped = append(skipped, check.Name)
		} else {
			checks = append(checks, check)
		}
	}
	return checks, skipped
}

func printHealth(c *cli.Call, checks []health.Check, failures []health.Failure) error {
	messages := map[string][]string{}
	for _, failure := range failures {
		c.Fail()
		messages[failure.Check.Name] = append(messages[failure.Check.Name], failure.Error())
	}
	results := []checkResult{}
	for _, check := range checks {
		results = append(results, checkResult{Name: check.Name, Passed: messages[check.Name] == nil, Errors: messages[check.Name]})
	}
	return json.NewEncoder(c.Out).Encode(results)
}

// clockCheck repeats what noded has found by comparing its clock with the replicas'. No version or config
// is to blame for that.
func clockCheck() []health.Check {
	root := local.FindRoot()
	if _, err := root.State(); err != nil {
		return nil
	}
	quoted := "'" + strings.ReplaceAll(root.Path(local.ClockFile), "'", `'\''`) + "'"
	return []health.Check{{Name: "clock", Commands: []string{"! cat " + quoted + " 2>/dev/null"}, Advisory: true}}
}

// showHealth adds the list of problems to the checks. Only the checks decide the exit status.
func showHealth(c *cli.Call, ctx *ucli.Context) error {
	format := ctx.String("output")
	if err := checkHealth(c, ctx.Duration("wait"), format); err != nil || format == "json" {
		return err
	}
	if err := c.Out.Flush(); err != nil {
		return err
	}
	timeout := briefTimeout
	if !term.IsTerminal(int(os.Stderr.Fd())) { // a script waits for the exit status
		timeout /= 2
	}
	_, _ = fmt.Fprint(c.Err, briefProblems(ctx, math.MaxInt, timeout)) // there is nowhere else to say it
	return nil
}

func localWarnings(ctx context.Context) []overview.Problem {
	return overview.LocalWarnings(ctx, local.FindRoot())
}
