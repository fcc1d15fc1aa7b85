package box

import (
	"runtime/debug"
	_ "unsafe" // for go:linkname

	"github.com/docker/cli/cli/command"
	_ "github.com/docker/cli/cli/command/builder"
	_ "github.com/docker/cli/cli/command/container"
	_ "github.com/docker/cli/cli/command/context"
	_ "github.com/docker/cli/cli/command/image"
	_ "github.com/docker/cli/cli/command/network"
	_ "github.com/docker/cli/cli/command/registry"
	_ "github.com/docker/cli/cli/command/system"
	_ "github.com/docker/cli/cli/command/volume"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// dockerCommands returns what the packages above have registered. The only exported way to
// it links swarm too, which cannot stand in one program with the store of this one: see
// docs/adr/0008-docker-cli.md.
//
//go:linkname dockerCommands github.com/docker/cli/internal/commands.Commands
func dockerCommands() []func(command.Cli) *cobra.Command

// addCommands gives root docker's verbs, and ours.
func addCommands(root *cobra.Command, docker command.Cli) {
	for _, make := range dockerCommands() {
		root.AddCommand(make(docker))
	}
	if bake, _, err := root.Find([]string{"bake"}); err == nil {
		root.RemoveCommand(bake) // it only says that it needs a plugin
	}
	spareCopies(root)
	addBuildKit(root, docker)
	addTop(root, docker)
	addSystems(root, docker)
	root.AddCommand(followCommand(docker), unitCommand(docker))
	root.AddCommand(moveCommands(docker)...)
	root.AddCommand(swarmCommands()...)
	labelForLock(root)
	addOutput(root)
}

// spareCopies has cp collect its garbage less often. Its library takes a new buffer for each file, and keeps little.
func spareCopies(root *cobra.Command) {
	for _, path := range [][]string{{"cp"}, {"container", "cp"}} {
		if cp, _, err := root.Find(path); err == nil {
			cp.PreRun = func(*cobra.Command, []string) { debug.SetGCPercent(400) }
		}
	}
}

// addOutput gives -o FORMAT to each command that has --format, unless its -o is another
// option: `-o json` is the same for all of corebox.
func addOutput(c *cobra.Command) {
	if format := c.Flags().Lookup("format"); format != nil && c.Flags().ShorthandLookup("o") == nil && c.Flags().Lookup("output") == nil {
		c.Flags().AddFlag(&pflag.Flag{Name: "output", Shorthand: "o", Usage: `The same as --format, as in "-o json"`, Value: format.Value, DefValue: format.DefValue})
	}
	for _, below := range c.Commands() {
		addOutput(below)
	}
}
