package box

import (
	"context"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/build"
	"github.com/moby/moby/client"
)

// hasBuildKit asks again if the engine has missed Docker's own request, which waits only two seconds.
// That is too short for an engine that is far away, or that its socket has yet to start.
func hasBuildKit(docker command.Cli) bool {
	if info := docker.ServerInfo(); info.OSType != "" || info.BuildkitVersion != "" {
		return info.BuildkitVersion == build.BuilderBuildKit
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	ping, _ := docker.Client().Ping(ctx, client.PingOptions{}) // the build reports an engine that is down
	return ping.BuilderVersion == build.BuilderBuildKit
}
