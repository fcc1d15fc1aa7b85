package appctl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/applets/internal/ctl"
)

// This file accepts the spellings that people know from `docker compose`.

// composeVerb returns the counterpart of a verb that only `docker compose` has, or "".
func composeVerb(name string) string {
	return map[string]string{"up": "deploy", "down": "rm", "ps": "status", "stats": "status", "top": "status", "pull": "deploy --pull"}[name]
}

// verbFirst puts the project's options behind the verb. Before it, -f always names a file.
func verbFirst(args []string) []string {
	known := []string{"-f", "--file", "-p", "--project-name", "--project-directory", "--env-file", "--profile", "--context", "--credentials"}
	var options []string
	for rest := args; len(rest) > 0; rest = rest[1:] {
		name, value, hasValue := strings.Cut(rest[0], "=")
		if !strings.HasPrefix(name, "-") {
			return slices.Concat(rest[:1], options, rest[1:])
		}
		if !slices.Contains(known, name) || len(rest) == 1 {
			break
		}
		if !hasValue {
			value, rest = rest[1], rest[1:]
		}
		if name == "-f" {
			name = "--file"
		}
		options = append(options, name+"="+value)
	}
	return args
}

// respell replaces the values that only `docker compose` gives to an option. The verb comes first.
func respell(args []string) []string {
	spellings := map[string]string{
		"logs --tail=all": fmt.Sprint("--tail=", ctl.AllLogLines), "logs -n=all": fmt.Sprint("-n=", ctl.AllLogLines), "deploy --pull=always": "--pull",
	}
	args = slices.Clone(args)
	for i := 1; i < len(args); i++ {
		for end := i + 1; end <= min(i+2, len(args)); end++ {
			if ours, found := spellings[args[0]+" "+strings.Join(args[i:end], "=")]; found {
				args = slices.Replace(args, i, end, ours)
			}
		}
	}
	return args
}
