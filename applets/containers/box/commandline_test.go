package box

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	docker "github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/commandline"
)

// TestTableOfCommands holds package commandline to the commands that box really has.
func TestTableOfCommands(t *testing.T) {
	client, err := command.NewDockerCli()
	require.NoError(t, err)
	root := &cobra.Command{Use: "box"}
	root.Flags().BoolP("version", "v", false, "")
	root.Flags().StringP("output", "o", "", "") // see withHabits
	docker.SetupRootCommand(root)
	addCommands(root, client)
	for _, swarm := range swarmCommands() {
		placeholder, _, err := root.Find([]string{swarm.Name()})
		require.NoError(t, err)
		root.RemoveCommand(placeholder)
	}
	root.AddCommand(&cobra.Command{Use: "compose", DisableFlagParsing: true}, &cobra.Command{Use: "completion", DisableFlagParsing: true})

	byOptions := map[string][]string{}
	describe(root, "", byOptions)
	var lines []string
	for options, names := range byOptions {
		lines = append(lines, strings.TrimSpace(strings.Join(slices.Sorted(slices.Values(names)), ",")+": "+options)+"\n")
	}
	slices.Sort(lines)
	table := strings.Join(lines, "")
	if os.Getenv("REWRITE") != "" {
		require.NoError(t, os.WriteFile("../../../pkg/box/commandline/commands.txt", []byte(table), 0o644))
		return
	}
	require.Equal(t, table, commandline.Table, "run this test with REWRITE=1")
}

func describe(c *cobra.Command, name string, byOptions map[string][]string) {
	options := map[string]bool{}
	add := func(f *pflag.Flag) {
		value := ""
		if f.NoOptDefVal == "" {
			value = "="
		}
		options["--"+f.Name+value] = true
		if f.Shorthand != "" {
			options["-"+f.Shorthand+value] = true
		}
	}
	c.Flags().VisitAll(add)
	for parent := c; parent.HasParent(); parent = parent.Parent() {
		parent.PersistentFlags().VisitAll(add)
	}
	if c.DisableFlagParsing || c.FParseErrWhitelist.UnknownFlags {
		options = map[string]bool{"*": true}
	}
	key := strings.Join(slices.Sorted(maps.Keys(options)), " ")
	byOptions[key] = append(byOptions[key], name)
	for _, below := range c.Commands() {
		for _, word := range append([]string{below.Name()}, below.Aliases...) {
			describe(below, strings.TrimSpace(name+" "+word), byOptions)
		}
	}
}
