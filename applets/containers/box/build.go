package box

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// buildFlags are the options that BuildKit adds to those of docker's classic build command, as
// buildx has them.
type buildFlags struct {
	secrets, ssh, outputs, contexts, cacheTo, allow, noCacheFilter []string
	progress, metadataFile                                         string
	load, push                                                     bool
}

func (f *buildFlags) flagSet() *pflag.FlagSet {
	set := pflag.NewFlagSet("BuildKit", pflag.ContinueOnError)
	set.StringArrayVar(&f.secrets, "secret", nil, `Secret to expose to the build ("id=NAME[,src=FILE|env=VARIABLE]")`)
	set.StringArrayVar(&f.ssh, "ssh", nil, `SSH agent socket or keys to expose to the build ("default|ID[=SOCKET|KEY[,KEY]]")`)
	set.StringArrayVarP(&f.outputs, "output", "o", nil, `Output destination ("type=local,dest=PATH")`)
	set.StringArrayVar(&f.contexts, "build-context", nil, `Additional build context ("NAME=PATH|URL|docker-image://IMAGE")`)
	set.StringArrayVar(&f.cacheTo, "cache-to", nil, `Cache export destination ("type=inline", "type=local,dest=PATH")`)
	set.StringSliceVar(&f.allow, "allow", nil, `Allow a privileged entitlement ("network.host")`)
	set.StringSliceVar(&f.noCacheFilter, "no-cache-filter", nil, "Do not use the cache for these stages")
	set.StringVar(&f.progress, "progress", "", `Type of progress output ("auto", "plain", "tty", "rawjson", "quiet")`)
	set.StringVar(&f.metadataFile, "metadata-file", "", "Write the build result metadata to a file")
	set.BoolVar(&f.load, "load", false, "Add the image to the engine also when there is an --output")
	set.BoolVar(&f.push, "push", false, "Push the image to its registry")
	return set
}

// addBuildKit makes docker's build commands use BuildKit, for which docker itself needs a plugin.
func addBuildKit(root *cobra.Command, docker command.Cli) {
	for _, path := range []string{"build", "image build", "builder build"} {
		cmd, _, err := root.Find(strings.Fields(path))
		if err != nil {
			continue
		}
		var flags buildFlags
		added, classic := flags.flagSet(), cmd.RunE
		cmd.Flags().AddFlagSet(added)
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			enabled, err := useBuildKit(docker)
			if err != nil {
				return err
			}
			if enabled {
				return newBuildCall(docker, classicFlags{cmd.Flags()}, flags).run(cmd.Context(), args[0])
			}
			added.VisitAll(func(f *pflag.Flag) {
				if f.Changed {
					err = errors.Join(err, fmt.Errorf("the --%s option requires BuildKit", f.Name))
				}
			})
			if err != nil {
				return err
			}
			return classic(cmd, args)
		}
	}
}

// useBuildKit follows DOCKER_BUILDKIT, or else the engine.
func useBuildKit(docker command.Cli) (bool, error) {
	if os.Getenv("DOCKER_BUILDKIT") != "" {
		return docker.BuildKitEnabled()
	}
	return hasBuildKit(docker), nil
}
