// Package toolbox is the applet toolbox: a privileged container for the tools that a node lacks.
package toolbox

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"golang.org/x/term"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/node/toolboxrc"
)

// Main runs a command or a shell in the user's container of an image, which persists.
func Main(c *cli.Call) error {
	var image string
	var reset bool
	o := c.Options("[COMMAND [ARGUMENT...]]", "toolbox   # the node's root is at /media/root\ntoolbox --image alpine apk add tcpdump")
	o.ShortHelp()
	o.StopAtOperand()
	o.Value(&image, 0, "image", "IMAGE", "container image (default: TOOLBOX_IMAGE in the environment, ~/.toolboxrc or /etc/default/toolbox, or "+toolboxrc.DefaultImage+")")
	o.Flag(&reset, 0, "reset", "delete the container, with all that was installed in it, and exit")
	command, err := o.Parse()
	if err != nil {
		return err
	}
	if reset && len(command) > 0 {
		return cli.Usagef("cannot run a command with --reset")
	}
	settings, err := readSettings(toolboxrc.SystemFile, filepath.Join(os.Getenv("HOME"), toolboxrc.UserFile))
	if err != nil {
		return err
	}
	if image = cmp.Or(image, os.Getenv("TOOLBOX_IMAGE")); image == "" {
		if image, err = settings.Image(); err != nil {
			return err
		}
	}
	digest := sha256.Sum256([]byte(image))
	name := fmt.Sprintf("toolbox-%d-%x", os.Getuid(), digest[:4])
	if reset {
		return docker(c, "rm", "--force", "--volumes", name)
	}
	if err := start(c, name, image); err != nil {
		return err
	}
	if len(command) == 0 {
		command = []string{"/bin/sh", "-c", "command -v bash > /dev/null && exec bash -l; exec /bin/sh -l"}
	}
	flags := []string{"docker", "exec", "--interactive"}
	if settings.User != "" {
		flags = append(flags, "--user", settings.User)
	}
	if term.IsTerminal(0) && term.IsTerminal(1) {
		flags = append(flags, "--tty", "--env", "TERM")
	}
	return cli.Replace(slices.Concat(flags, []string{name}, command))
}

func start(c *cli.Call, name, image string) error {
	if exec.Command("docker", "container", "inspect", name).Run() != nil {
		// The shell only keeps the container running. It waits for input that never comes.
		err := docker(c, "create", "--name", name, "--privileged", "--user", "0", "--network", "host", "--pid", "host", "--ipc", "host", "--uts", "host",
			"--volume", "/:/media/root:rslave", "--interactive", "--stop-signal", "SIGKILL", "--entrypoint", "/bin/sh", "--", image)
		if err != nil {
			return err
		}
	}
	return docker(c, "start", name)
}

// docker runs the client, which prints its own errors, and discards the ID that it prints.
func docker(c *cli.Call, args ...string) error {
	cmd := exec.Command("docker", args...)
	cmd.Stderr = c.Err
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("cannot run 'docker %s': %w", args[0], err)
	}
	return nil
}

// readSettings reads the files that exist, of which later ones win.
func readSettings(files ...string) (*toolboxrc.Settings, error) {
	settings := new(toolboxrc.Settings)
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, cli.Cannot("read", file, err)
		}
		if err := settings.Add(file, text); err != nil {
			return nil, err
		}
	}
	return settings, nil
}
