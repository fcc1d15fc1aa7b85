//go:build !client

package nodectl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/sirupsen/logrus"
	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/netboot"
	"github.com/corebox-os/corebox/pkg/node/liveimage"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// netbootVerbs are the verbs of `nodectl netboot`.
type netbootVerbs struct {
	clusterVerbs
	applets []string
}

const (
	netbootDir          = "/var/lib/corebox/netboot"
	netbootStoreTimeout = 20 * time.Second
)

func netbootCommand(call *cli.Call, applets cli.Table) *ucli.Command {
	c := netbootVerbs{clusterVerbs{call}, ctl.AppletNames(applets)}
	dir := &ucli.StringFlag{Name: "dir", DefaultText: netbootDir, Usage: "`DIR` that stores the approvals"}
	return &ucli.Command{
		Name: "netboot", Usage: "Install corebox on other hosts over the network",
		Description: "sudo nodectl netboot serve --interface eth0\nsudo nodectl netboot approve 52:54:00:12:34:56 --label role=web",
		Subcommands: []*ucli.Command{
			{
				Name: "serve", Usage: "Boot approved hosts until interrupted, beside the network's DHCP server",
				Description: "sudo nodectl netboot serve --interface eth0\nsudo nodectl netboot serve --interface eth0 --release corebox.iso --credentials ~/cluster",
				Flags: []ucli.Flag{
					&ucli.StringFlag{Name: "interface", Aliases: []string{"i"}, Usage: "serve only on the interface `NAME`; required"},
					&ucli.StringFlag{Name: "release", Usage: "serve the ISO or netboot directory at `PATH` (default: the version that this node runs)"},
					dir, ctl.CredentialsFlag(),
				},
				Action: explainDir(c.serve),
			}, {
				Name: "list", Usage: "List the waiting and the approved hosts", Description: "sudo nodectl netboot list",
				Flags: []ucli.Flag{dir, ctl.FormatFlag()}, Action: explainDir(c.list),
			}, {
				Name: "approve", ArgsUsage: "MAC|UUID...", Usage: "Let hosts install themselves once, and join this cluster",
				Description: "sudo nodectl netboot approve 52:54:00:12:34:56 --name web1 --label role=web --config web.bu",
				Flags:       append(approvalFlags(), dir, ctl.CredentialsFlag()), Action: explainDir(c.approve),
			}, {
				Name: "forget", ArgsUsage: "MAC|UUID...", Usage: "Withdraw approvals, and revoke their unused tokens", Description: "sudo nodectl netboot forget 52:54:00:12:34:56",
				Flags: []ucli.Flag{dir, ctl.CredentialsFlag()}, Action: explainDir(c.forget),
			},
		},
	}
}

func netbootDirOf(ctx *ucli.Context) netboot.Dir {
	return netboot.Dir(cmp.Or(ctx.String("dir"), local.FindRoot().Path(netbootDir)))
}

func explainDir(action ucli.ActionFunc) ucli.ActionFunc {
	return func(ctx *ucli.Context) error {
		err := action(ctx)
		if errors.As(err, new(*fs.PathError)) && errors.Is(err, fs.ErrPermission) && os.Geteuid() != 0 {
			return fmt.Errorf("%w; use sudo", err)
		}
		return err
	}
}

// asNetbootOperator is asOperator for a command that outlasts each use of the store.
func asNetbootOperator(parent context.Context, ctx *ucli.Context, use func(context.Context, authority.Authority) error) error {
	return ctl.ExplainHost(ctl.WithStore(ctx, func(store *clientv3.Client) error {
		call, cancel := context.WithTimeout(parent, netbootStoreTimeout)
		defer cancel()
		return ctl.ExplainStore(ctx, use(call, authority.New(store)))
	}))
}

func openRelease(path string) (*liveimage.Files, error) {
	switch {
	case path != "":
		return liveimage.Open(path)
	case ctl.IsNode():
		return liveimage.Running()
	}
	return nil, errors.New("cannot serve the running version: not a corebox node; name a release with --release")
}

func (c netbootVerbs) serve(ctx *ucli.Context) error {
	name := ctx.String("interface")
	if name == "" {
		return cli.Usagef("missing --interface: name the one that is on the network of the new hosts")
	}
	link, err := netboot.Listen(name)
	if err != nil {
		return err
	}
	defer link.Close()
	unmark, err := netbootDirOf(ctx).MarkServed()
	if err != nil {
		return err
	}
	defer unmark()
	files, err := openRelease(ctx.String("release"))
	if err != nil {
		return err
	}
	defer files.Close()
	debug.FreeOSMemory() // of building the image; a server allocates too little for a collection

	log := logrus.New()
	log.Out = c.Err
	server := netboot.Server{
		Dir: netbootDirOf(ctx), Architecture: files.Arch, Open: files.Open, Log: log, Now: time.Now,
		Cluster: func(parent context.Context, use func(context.Context, netboot.Tokens) error) error {
			return asNetbootOperator(parent, ctx, func(call context.Context, a authority.Authority) error { return use(call, a) })
		},
	}
	err = asNetbootOperator(ctx.Context, ctx, func(call context.Context, a authority.Authority) error {
		_, err := a.Tickets(call)
		return err
	})
	if err != nil {
		log.WithError(err).Warn("cannot make join tokens now; only hosts that are approved with --no-join can install")
	}
	warnOfFirewall(log, name)
	log.WithFields(logrus.Fields{"version": files.Version, "architecture": files.Arch, "interface": name, "address": link.Address()}).Info("serving")
	running, stop := signal.NotifyContext(ctx.Context, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	return server.Serve(running, link)
}

func warnOfFirewall(log *logrus.Logger, iface string) {
	if !ctl.IsNode() {
		return
	}
	status, err := provision.Firewall{Root: string(local.FindRoot())}.Status()
	if err == nil && status.On {
		log.Warnf("the firewall is on, and must have these rules: 'allow udp %d,%d,%d on %s' and 'allow tcp %d on %[4]s'",
			netboot.PortDHCP, netboot.PortTFTP, netboot.PortPXE, iface, netboot.PortHTTP)
	}
}

func (c netbootVerbs) list(ctx *ucli.Context) error {
	dir := netbootDirOf(ctx)
	hosts, err := dir.List(time.Now())
	if err != nil {
		return err
	}
	rows := [][]string{{"HOST", "STATE", "NAME", "LABELS", "FIRMWARE", "ALSO KNOWN AS", "SEEN", "PROBLEM"}}
	for _, h := range hosts {
		other, seen := h.UUID, ""
		if h.ID == h.UUID {
			other = h.MAC
		}
		if !h.Seen.IsZero() {
			seen = h.Seen.Format(time.RFC3339)
		}
		rows = append(rows, []string{string(h.ID), string(h.State), h.Name, h.Labels.String(), h.Firmware, string(other), seen, h.Problem})
	}
	c.noteNoServer(dir)
	return ctl.PrintRows(c.Out, ctx, hosts, rows, "ALSO KNOWN AS", "SEEN", "LABELS", "FIRMWARE")
}

func (c netbootVerbs) noteNoServer(dir netboot.Dir) {
	if !dir.Served() {
		c.note("no boot server is running; start one with 'sudo nodectl netboot serve --interface NAME'")
	}
}
