package kvctl

import (
	"fmt"

	ucli "github.com/urfave/cli/v2"
	etcd "go.etcd.io/etcd/api/v3/version"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/cli/verb"
	"github.com/corebox-os/corebox/pkg/base/version"
)

// about are the verbs about the program itself.
func (t *tool) about() []*ucli.Command {
	return []*ucli.Command{
		{
			Name: "version", Usage: "Print the client and API versions", Description: t.Name + " version",
			Action: offline(noOperands(), func(*ucli.Context) error {
				own := version.Version
				if t.Name != "kvctl" { // scripts look for the etcd that it is as good as
					own = etcd.Version
				}
				fmt.Fprintf(t.Out, "%s version: %s\nAPI version: %s\n", t.Name, own, etcd.APIVersion)
				return nil
			}),
		}, {
			Name: "completion", ArgsUsage: "bash|zsh|fish", Usage: "Print a shell completion script",
			Description: "source <(" + t.Name + " completion bash)",
			Action: func(flags *ucli.Context) error {
				if flags.NArg() != 1 {
					return cli.Usagef("missing shell name: use bash, zsh or fish")
				}
				script, err := verb.Completion(flags.App, t.Name, flags.Args().First())
				fmt.Fprint(t.Out, script)
				return err
			},
		}, {
			Name: "options", Usage: "Print the global options", Description: t.Name + " options",
			Action: offline(noOperands(), ucli.ShowAppHelp),
		},
	}
}
