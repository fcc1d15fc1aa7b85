package updatectl

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/update/agent"
)

// exitConfig is the status after which corebox-extensions.service does not try again.
const exitConfig = 78

func extensions() agent.Extensions {
	return agent.Extensions{Root: "/", Systemctl: func(args ...string) error {
		output, err := exec.Command("systemctl", args...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("systemctl: %w: %s", err, bytes.TrimSpace(output))
		}
		return nil
	}}
}

func extensionCommand(c *cli.Call) *ucli.Command {
	return &ucli.Command{Name: "extension", Usage: "Add and remove the release's extensions", Description: "updatectl extension add iscsi", Subcommands: []*ucli.Command{
		{
			Name: "list", Usage: "List the extensions that this version offers or the node names", Description: "updatectl extension list",
			Flags:  []ucli.Flag{&ucli.StringFlag{Name: "output", Aliases: []string{"o"}, Value: "text", Usage: "`FORMAT`: text or json"}},
			Action: withSession(c, (*session).listExtensions),
		}, {
			Name: "add", Usage: "Fetch extensions, or take their images from files, and merge them", ArgsUsage: "NAME|./FILE...",
			Description: "updatectl extension add iscsi zfs\nupdatectl extension add ./corebox-iscsi.sysext.raw",
			Action:      changeExtensions(func(c *ucli.Context) error { return extensions().Add(c.Context, c.Args().Slice()) }),
		}, {
			Name: "remove", Usage: "Remove extensions that were added with this command", ArgsUsage: "NAME...", Description: "updatectl extension remove iscsi",
			Action: changeExtensions(func(flags *ucli.Context) error { return removeExtensions(c, flags.Args().Slice()) }),
		},
	}}
}

func changeExtensions(change ucli.ActionFunc) ucli.ActionFunc {
	return func(c *ucli.Context) error {
		if c.NArg() == 0 {
			return cli.Usagef("cannot %s an extension without its name; see 'updatectl extension list'", c.Command.Name)
		}
		if _, err := quietOptions(); err != nil { // not a node
			return err
		}
		if os.Getuid() != 0 {
			return errors.New("permission denied: run this as root, with 'sudo updatectl ...'")
		}
		return change(c)
	}
}

func removeExtensions(c *cli.Call, names []string) error {
	if err := extensions().Remove(names); err != nil {
		return err
	}
	all, err := extensions().List()
	for _, e := range all {
		if e.State == "in-use" {
			_, _ = fmt.Fprintf(c.Out, "%s is in use, and stays until the next reboot\n", e.Name)
		}
	}
	return err
}

func (s *session) listExtensions() error {
	if _, err := quietOptions(); err != nil { // not a node
		return err
	}
	all, listErr := extensions().List()
	var text strings.Builder
	fmt.Fprintf(&text, "%-16s %-10s %s\n", "NAME", "STATE", "SIZE")
	for _, e := range all {
		fmt.Fprintf(&text, "%-16s %-10s %sB\n", e.Name, e.State, size.HumanSI(uint64(e.Size)))
	}
	list := append([]agent.ExtensionStatus{}, all...) // JSON gets a list, not null
	if err := emit(s, list, text.String()); err != nil {
		return err
	}
	return listErr // AFTER those that could be listed
}

// extensionSteps are verbs of bootCommand.
func extensionSteps() []*ucli.Command {
	return []*ucli.Command{
		{
			Name: "link-extensions", Usage: "Verify the node's extensions, and link them for systemd-sysext",
			Action: func(*ucli.Context) error { return extensions().Link() },
		}, {
			Name: "provide-modules", Usage: "Put the signatures on the modules of merged extensions",
			Action: func(*ucli.Context) error { return extensions().ProvideModules() },
		}, {
			Name: "sync-extensions", Usage: "Fetch and merge the node's extensions",
			Action: func(c *ucli.Context) error {
				err := extensions().Sync(c.Context)
				if errors.Is(err, agent.ErrExtensionConfig) {
					return cli.ExitWith(exitConfig, err)
				}
				return err
			},
		}, {
			Name: "check-extensions", Usage: "Fail unless the node's extensions are merged",
			Action: func(*ucli.Context) error { return extensions().Check() },
		},
	}
}
