package box

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli-plugins/manager"
	"github.com/docker/cli/cli-plugins/metadata"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/config"
	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// buildxPlugin is the program that Compose runs, as `docker-buildx bake`, to reach BuildKit.
const buildxPlugin = metadata.NamePrefix + "buildx"

// A bakingCli lets Compose find this program under that name, if buildx is not installed.
type bakingCli struct {
	command.Cli

	mu  sync.Mutex
	dir string // temporary, with the link
}

// BuildKitEnabled is what Compose calls before it looks for the plugin.
func (c *bakingCli) BuildKitEnabled() (bool, error) {
	enabled, err := c.Cli.BuildKitEnabled()
	if err != nil || !enabled || !hasBuildKit(c.Cli) {
		return enabled, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, err := manager.GetPlugin("buildx", c.Cli, &cobra.Command{}); !errdefs.IsNotFound(err) {
		return true, nil
	}
	if err := c.install(); err != nil {
		return false, fmt.Errorf("cannot prepare the build: %w", err)
	}
	return true, nil
}

func (c *bakingCli) install() error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	if c.dir, err = os.MkdirTemp("", "box-compose-"); err != nil {
		return err
	}
	c.ConfigFile().CLIPluginsExtraDirs = append(c.ConfigFile().CLIPluginsExtraDirs, c.dir)
	return errors.Join(
		os.Symlink(program, filepath.Join(c.dir, "box")), os.Symlink("box", filepath.Join(c.dir, buildxPlugin)), // see cli.Table.FollowLinks
		os.Setenv(config.EnvOverrideConfigDir, config.Dir()), // for the credentials of --config
	)
}

func (c *bakingCli) cleanUp() {
	c.mu.Lock()
	defer c.mu.Unlock()
	_ = os.RemoveAll(c.dir) // it holds only links
}

// runAsBuildx is the plugin.
func runAsBuildx(c *cli.Call) error {
	if slices.Equal(c.Args, []string{metadata.MetadataSubcommandName}) {
		_, err := fmt.Fprintln(c.Out, `{"SchemaVersion": "0.1.0", "Vendor": "corebox", "Version": "v0.17.0"}`) // the oldest that Compose accepts
		return err
	}
	defer awaitReader(os.Stderr)
	return runWith(c, bakeCommand)
}

// awaitReader waits until a pipe is empty. Compose closes its end when the plugin exits, and would
// lose the error message.
func awaitReader(pipe *os.File) {
	if info, err := pipe.Stat(); err != nil || info.Mode()&os.ModeNamedPipe == 0 {
		return
	}
	for {
		unread, err := unix.IoctlGetInt(int(pipe.Fd()), unix.TIOCINQ)
		if err != nil || unread == 0 {
			return
		}
		// Asked for no event, poll reports only that the reader has gone.
		if gone, _ := unix.Poll([]unix.PollFd{{Fd: int32(pipe.Fd())}}, 5); gone > 0 {
			return
		}
	}
}
