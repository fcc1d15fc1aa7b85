package appverb

import (
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/openssh"
)

// takeOldHost reads --adopt ssh://[USER@]HOST[:PORT][/PROJECT], and --rehearse.
func takeOldHost(ctx *ucli.Context, i *plan.Intent) error {
	address, isRemote := strings.CutPrefix(i.Overrides.Adopt, "ssh://")
	if !isRemote && ctx.Bool("rehearse") {
		return cli.Usagef("--rehearse goes with --adopt ssh://HOST")
	}
	if !isRemote {
		return nil
	}
	address, name, _ := strings.Cut(strings.TrimSuffix(address, "/"), "/")
	if strings.Contains(name, "/") {
		return cli.Usagef("--adopt takes the name of a project after the host, and not its directory; 'docker compose ls' there lists the names")
	}
	target, err := openssh.Parse(address)
	if err != nil {
		return cli.Usagef("%w", err)
	}
	target.Options = []string{"-C", "-o", "ServerAliveInterval=15", "-o", "ServerAliveCountMax=4"}
	i.Overrides.Adopt = ""
	i.MoveIn.Host, i.MoveIn.Project = target.String(), name
	i.MoveIn.Login, i.MoveIn.Rehearses = target.Command, ctx.Bool("rehearse")
	return nil
}
