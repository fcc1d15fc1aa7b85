//go:build !client

package nodectl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/boot"
	"github.com/corebox-os/corebox/pkg/boot/etc"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/node/diagnosis"
	"github.com/corebox-os/corebox/pkg/node/encryption"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/provision"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/gate"
)

func recoveryCommands(call *cli.Call) []*ucli.Command {
	c := configVerbs{Call: call}
	return []*ucli.Command{
		{
			Name: "rescue", Usage: "Start a rescue boot, or repair the node from one", Description: "sudo nodectl rescue reboot\nsudo nodectl rescue mount",
			Subcommands: []*ucli.Command{
				{
					Name: "reboot", Usage: "Reboot once without the node's services and its changes to /etc", Description: "sudo nodectl rescue reboot",
					Action: c.onNode(0, rebootToRescue),
				}, {
					Name: "mount", Usage: "In a rescue boot, mount the node's /etc and /var below " + boot.NodeDir, Description: "sudo nodectl rescue mount",
					Action: c.onNode(0, c.mountNode),
				},
				c.rescueNetworkCommand(),
				{Name: "begin", Hidden: true, Action: c.onNode(0, c.beginRescue)}, // for corebox-rescue.service
			},
		},
		stateCommand(c),
		openStateCommand(call),
		c.mirrorCommand(),
		openMirrorCommand(call),
		checkCommand(call),
		{Name: "diagnose", Hidden: true, Action: c.diagnose},
	}
}

func rebootToRescue(ctx *ucli.Context, _ *provision.Node) error {
	if err := boot.RequestRescue(); err != nil {
		return err
	}
	return gate.Reboot(ctx.Context)
}

func (c configVerbs) mountNode(*ucli.Context, *provision.Node) error {
	if err := boot.MountNode(); err != nil {
		return err
	}
	_, err := fmt.Fprintf(c.Out, "the node's files are in %[1]s/etc and %[1]s/var; edit them, and run 'sudo reboot'\n", boot.NodeDir)
	return err
}

// diagnose must work when /var does not, and so does not ask for a provision.Node.
func (c configVerbs) diagnose(ctx *ucli.Context) error {
	if _, err := os.Stat("/usr/lib/corebox/health.d"); err != nil {
		return errors.New("cannot do this here: not a corebox node")
	}
	notice, err := diagnosis.Run(ctx.Context)
	if notice != "" {
		const warning = "<4>" // the journal's priority
		_, _ = fmt.Fprintln(c.Out, warning+strings.ReplaceAll(strings.TrimSpace(notice), "\n", " "))
	}
	return err
}

// beginRescue takes independent steps: each one that fails is reported, and the next is tried.
func (c configVerbs) beginRescue(ctx *ucli.Context, n *provision.Node) error {
	for _, step := range []func() error{
		rearm,
		func() error { return c.findNetwork(ctx.Context, n) },
		func() error { return c.admitConfigKeys(ctx.Context, n) },
	} {
		if err := step(); err != nil {
			c.Warn(err)
		}
	}
	return nil
}

// rearm gives back the try that the boot loader took for this rescue boot.
func rearm() (err error) {
	disk, err := bootdisk.Open()
	if errors.Is(err, esp.ErrNoLoader) {
		return nil
	} else if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, disk.Close()) }()
	state, err := disk.State()
	if err != nil || !mayRearm(state) {
		return err
	}
	return disk.Repair()
}

// mayRearm holds for a good slot that is the default already. A rescue boot proves nothing about
// a version on trial, and must not change which slot boots next.
func mayRearm(s bootdisk.State) bool {
	return s.Running.Status == bootdisk.Good && s.Next == s.Running.Version
}

// findNetwork falls back on the node's own network files where DHCP does not replace them.
func (c configVerbs) findNetwork(ctx context.Context, n *provision.Node) error {
	if saved, _ := os.ReadDir(boot.SavedNetwork); len(saved) == 0 {
		return nil
	}
	_ = n.Run("udevadm", "settle") // the minute counts from when the network cards are there
	lacking := "address"
	if n.Run("/usr/lib/systemd/systemd-networkd-wait-online", "--any", "--operational-state=routable", "--timeout=60") == nil {
		// A rented server may get IPv6 or a private address by itself, and its public one only from its files.
		if !namesIPv4Gateway(boot.SavedNetwork) || awaitIPv4Gateway(ctx) {
			return nil
		}
		lacking = "gateway"
	}
	_, _ = fmt.Fprintf(c.Err, "DHCP gave no %s: using the node's own /etc/systemd/network\n", lacking)
	if err := etc.Copy("/etc/systemd/network", boot.SavedNetwork); err != nil {
		return fmt.Errorf("cannot copy the node's network files: %w", err)
	}
	return n.Run("systemctl", "restart", "systemd-networkd.service")
}

// admitConfigKeys lets the administrators of the config sources log in as core.
func (c configVerbs) admitConfigKeys(ctx context.Context, n *provision.Node) error {
	if encryption.Unsealed() {
		_, _ = fmt.Fprintln(c.Err, "STATE is unlocked, so the config sources, which are unsigned, are not read")
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	_ = n.Run("modprobe", "qemu_fw_cfg") // fails only where it is of no use
	keys, sourceErr := n.Host.AdminKeys(ctx)
	if err := appendKeys(filepath.Join(plan.KeysDir, "core"), keys); err != nil {
		return fmt.Errorf("cannot store the SSH keys: %w", err)
	}
	_, _ = fmt.Fprintf(c.Err, "SSH keys from the config sources: %d\n", len(keys))
	return sourceErr
}

// appendKeys keeps the keys that init has copied from STATE, if it found any.
func appendKeys(path string, keys []string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	old, _ := os.ReadFile(path)
	text := strings.Join(slices.Concat([]string{string(old)}, keys, []string{""}), "\n")
	return os.WriteFile(path, []byte(text), 0o644)
}
