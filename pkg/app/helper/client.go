//go:build client

package helper

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/flags"
	"github.com/spf13/pflag"

	"github.com/corebox-os/corebox/pkg/app/composefile"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// Link lets `nodectl group set` read Compose files in this process.
func Link() { helpercall.SetLoader(load) }

// load finds the engine as docker does: by DOCKER_HOST, the current context, or this system's default.
func load(ctx context.Context, request project.LoadRequest, spool *os.File, log io.Writer) (project.Loaded, error) {
	docker, err := command.NewDockerCli(command.WithBaseContext(ctx), command.WithCombinedStreams(log))
	if err != nil {
		return project.Loaded{}, fmt.Errorf("cannot run Compose: %w", err)
	}
	options, noFlags := flags.NewClientOptions(), pflag.NewFlagSet("docker", pflag.ContinueOnError)
	options.InstallFlags(noFlags) // their defaults are DOCKER_TLS_VERIFY and DOCKER_CERT_PATH
	options.SetDefaultOptions(noFlags)
	if err := docker.Initialize(options); err != nil {
		return project.Loaded{}, fmt.Errorf("cannot run Compose: %w", err)
	}
	return composefile.Load(ctx, docker, request, spool), nil
}
