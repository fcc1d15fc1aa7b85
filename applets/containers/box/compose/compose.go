// Package compose is `box compose`. It is apart from box so that other commands do not
// initialise its libraries.
package compose

import (
	"github.com/docker/cli/cli/command"
	composecmd "github.com/docker/compose/v5/cmd/compose"
	"github.com/docker/compose/v5/cmd/prompt"
	"github.com/docker/compose/v5/pkg/compose"
	"github.com/spf13/cobra"
)

// Command is Docker Compose, for hosts that do not have its plugin.
func Command(docker command.Cli) *cobra.Command {
	confirm := prompt.NewPrompt(docker.In(), docker.Out()).Confirm
	return composecmd.RootCommand(docker, &composecmd.BackendOptions{Options: []compose.Option{compose.WithPrompt(confirm)}})
}
