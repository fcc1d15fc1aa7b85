// Package box is the applet box, also called docker and podman: the verbs, options and output of
// docker, which are docker's own, and what docker lacks.
package box

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"github.com/containerd/errdefs"
	docker "github.com/docker/cli/cli"
	"github.com/docker/cli/cli-plugins/manager"
	"github.com/docker/cli/cli/command"
	dockerversion "github.com/docker/cli/cli/version"
	"github.com/moby/moby/client/pkg/versions"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/version"
)

// dockerCLIVersion is that of the module github.com/docker/cli. Called as docker, the program
// reports it, because installers and deployment tools compare the client's version with Docker's.
const dockerCLIVersion = "29.10.2"

// Main runs one command. Its errors are worded as docker words them: scripts look for them.
func Main(c *cli.Call) error {
	return Run(c, func(command.Cli) *cobra.Command { // only for help and completion
		return &cobra.Command{Use: "compose", Short: "Docker Compose", DisableFlagParsing: true, RunE: func(*cobra.Command, []string) error {
			return errors.New("this program has no Compose: install the docker-compose plugin")
		}}
	})
}

// Run is Main with a compose command.
func Run(c *cli.Call, compose func(command.Cli) *cobra.Command) error {
	if c.Name == buildxPlugin {
		return runAsBuildx(c)
	}
	if err := refuseForPodman(c); err != nil {
		return err
	}
	return runWith(c, compose)
}

// runWith runs one of box's commands, or the extra one.
func runWith(c *cli.Call, extra func(command.Cli) *cobra.Command) error {
	dockerversion.Version, dockerversion.GitCommit, dockerversion.BuildTime = version.Version, "", ""
	versionLine := fmt.Sprintf("%s (corebox) %s\n", c.Name, version.Version)
	if c.Name == "docker" {
		dockerversion.Version, dockerversion.GitCommit = dockerCLIVersion, "corebox-"+version.Version
		versionLine = fmt.Sprintf("Docker version %s, build %s\n", dockerversion.Version, dockerversion.GitCommit)
	}
	if len(c.Args) == 1 && c.Args[0] == "--version" {
		_, err := fmt.Fprint(c.Out, versionLine)
		return err
	}
	ctx, interrupted := interruptible()
	client, err := command.NewDockerCli(command.WithBaseContext(ctx))
	if err != nil {
		return err
	}
	root := &cobra.Command{
		Use: c.Name + " [OPTIONS] COMMAND [ARG...]", SilenceUsage: true, SilenceErrors: true, TraverseChildren: true,
		Version: version.Version, DisableFlagsInUseLine: true,
		CompletionOptions: cobra.CompletionOptions{HiddenDefaultCmd: true},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cmd.Help()
			}
			return fmt.Errorf("%s: unknown command: %s %s\n\nRun '%s --help' for more information", c.Name, c.Name, args[0], c.Name)
		},
	}
	root.CompletionOptions.SetDefaultShellCompDirective(cobra.ShellCompDirectiveNoFileComp)
	root.Flags().BoolP("version", "v", false, "Print version information and quit")
	options, _ := docker.SetupRootCommand(root)
	root.SetVersionTemplate(versionLine)
	root.PersistentFlags().Lookup("help").ShorthandDeprecated = "" // -h is help in all of corebox
	addCommands(root, client)
	builder := &bakingCli{Cli: client}
	defer builder.cleanUp()
	root.AddCommand(extra(builder))
	root.PersistentPreRunE = func(cmd *cobra.Command, args []string) (err error) {
		cmd.Flags().Visit(func(f *pflag.Flag) { err = errors.Join(err, supported(f, client)) })
		return err
	}
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd == root {
			printHelp(c, root)
			return
		}
		cmd.Flags().VisitAll(func(f *pflag.Flag) { f.Hidden = f.Hidden || supported(f, client) != nil })
		help(cmd, args)
	})
	c.Args, err = withHabits(root, c.Args)
	if err != nil {
		return err
	}
	err = run(ctx, c, client, docker.NewTopLevelCommand(root, client, options, root.Flags()))
	if signal := interrupted(); signal != 0 {
		return cli.Exit(128 + int(signal))
	}
	return exit(c, err)
}

func run(ctx context.Context, c *cli.Call, client *command.DockerCli, top *docker.TopLevelCommand) error {
	os.Args = append([]string{c.Name}, c.Args...) // plugins get them
	top.SetArgs(c.Args)
	root, args, err := top.HandleGlobalFlags()
	if err != nil {
		return err
	}
	if err := top.Initialize(); err != nil {
		return err
	}
	if _, _, err := root.Find(args); err != nil || len(args) > 0 && args[0] == "compose" { // an installed Compose wins
		plugin, err := manager.PluginRunCommand(client, args[0], &cobra.Command{})
		if err == nil {
			return plugin.Run()
		}
		if !errdefs.IsNotFound(err) {
			return err
		}
	}
	root.SetArgs(args)
	return root.ExecuteContext(ctx)
}

// supported asks whether the engine knows an option.
func supported(f *pflag.Flag, client command.Cli) error {
	if system := f.Annotations["ostype"]; len(system) > 0 && system[0] != client.ServerInfo().OSType {
		return fmt.Errorf(`"--%s" is only supported on a Docker daemon running on %s, but the Docker daemon is running on %s`, f.Name, system[0], client.ServerInfo().OSType)
	}
	if since := f.Annotations["version"]; len(since) > 0 && versions.LessThan(client.CurrentVersion(), since[0]) {
		return fmt.Errorf(`"--%s" requires API version %s, but the Docker daemon API version is %s`, f.Name, since[0], client.CurrentVersion())
	}
	if _, ok := f.Annotations["experimental"]; ok && !client.ServerInfo().HasExperimental {
		return fmt.Errorf(`"--%s" is only supported on a Docker daemon with experimental features enabled`, f.Name)
	}
	return nil
}

// exit prints what went wrong, and gives the exit code that docker would.
func exit(c *cli.Call, err error) error {
	if err == nil || errdefs.IsCanceled(err) {
		return err
	}
	if plugin, ok := errors.AsType[*exec.ExitError](err); ok {
		return cli.Exit(plugin.ExitCode())
	}
	if text := err.Error(); text != "" {
		c.Out.Flush()
		fmt.Fprintln(c.Err, text)
	}
	if status, ok := errors.AsType[docker.StatusError](err); ok && status.StatusCode != 0 {
		return cli.Exit(status.StatusCode)
	}
	return cli.Exit(cli.ExitFailure)
}

// interruptible ends the context at the first signal that would end the process; the second
// one does. The function returns that signal, or 0.
func interruptible() (context.Context, func() syscall.Signal) {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	go func() {
		got := <-signals
		signal.Stop(signals)
		cancel(signalled(got.(syscall.Signal)))
	}()
	return ctx, func() syscall.Signal {
		var got signalled
		errors.As(context.Cause(ctx), &got)
		return syscall.Signal(got)
	}
}

type signalled syscall.Signal

func (s signalled) Error() string { return syscall.Signal(s).String() }

func printHelp(c *cli.Call, root *cobra.Command) {
	o := c.Options("COMMAND [ARGUMENT...]", "box run --rm -it debian bash\nbox ps -a -o json\nbox -H ssh://core@node stats\nsource <(box completion bash)")
	for _, verb := range root.Commands() {
		if verb.IsAvailableCommand() {
			o.Explain(verb.Name(), verb.Short)
		}
	}
	o.Explain("", "")
	o.Explain("-H, --host=ADDRESS", "daemon to connect to: unix://PATH, tcp://HOST:PORT or ssh://USER@HOST")
	o.Explain("    --tlsverify", "use TLS and verify the daemon; see --tlscacert, --tlscert and --tlskey")
	o.Explain("-c, --context=NAME", "context to use; see 'box context'")
	o.PrintHelp()
}
