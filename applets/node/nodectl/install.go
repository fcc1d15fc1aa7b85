package nodectl

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/openssh"
	"github.com/corebox-os/corebox/pkg/cluster/contexts"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/takeover"
	"github.com/corebox-os/corebox/pkg/node/provision"
	"github.com/corebox-os/corebox/pkg/node/slotdir"
	"github.com/corebox-os/corebox/pkg/node/source"
)

func installCommands(c *cli.Call, applets cli.Table) []*ucli.Command {
	return []*ucli.Command{
		{
			Name: "install", ArgsUsage: "[USER@]HOST[:PORT]", Usage: "Erase a server over SSH, and make it a node of the current cluster or of a new one",
			Description: "nodectl install root@192.0.2.7\nnodectl install --new-cluster --name shop --window 'Sun 03:00 2h' admin@shop.example\n" +
				"nodectl install --restore s3:https://s3.example.com/my-bucket --env AWS_ACCESS_KEY_ID --env AWS_SECRET_ACCESS_KEY root@192.0.2.8",
			Flags: slices.Concat([]ucli.Flag{
				&ucli.StringFlag{Name: "disk", Usage: "install to `DEVICE` (default: the only disk)"},
				&ucli.StringSliceFlag{Name: "wipe", Usage: "also erase `DEVICE`; the other half of a RAID 1 becomes the node's mirror"},
				&ucli.StringFlag{Name: "name", Usage: "give the node, and a new cluster's context, this `NAME` (default: the host name)"},
				&ucli.StringFlag{Name: "ssh-key", Usage: "also authorize a public `KEY`, or a file of them"},
				&ucli.StringFlag{Name: "config", Usage: "also apply the config in `FILE`"},
				&ucli.StringFlag{Name: "network", Usage: "use the network-config in `FILE` instead of the present settings"},
				&ucli.BoolFlag{Name: "accept-network-loss", Usage: "erase the server although the node would lack some of its addresses or routes"},
				&ucli.StringFlag{Name: "window", Usage: "reboot for updates only in this `WINDOW` of the node's time, which is UTC: [DAYS] HH:MM LENGTH"},
			}, imageFlags(), []ucli.Flag{
				&ucli.StringFlag{Name: "flavor", Usage: "require the image's `FLAVOR` to be default or metal"},
				&ucli.BoolFlag{Name: "new-cluster", Usage: "start a cluster, although there is a current one"},
				&ucli.BoolFlag{Name: "no-cluster", Usage: "leave the node in no cluster, for example to restore one on it"},
				&ucli.StringFlag{Name: "subnet", Usage: "use the node's address in `CIDR` for the cluster"},
				&ucli.BoolFlag{Name: "replace", Usage: "from a rescue system: erase the disk although it holds a corebox node"},
				&ucli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "ask no questions"},
				&ucli.DurationFlag{Name: "timeout", Value: 10 * time.Minute, Usage: "wait for `DURATION` at each boot; after it, the live system returns to the old one"},
				&ucli.BoolFlag{Name: "dry-run", Usage: "check and show the plan, and change nothing"},
				ctl.CredentialsFlag(),
				&ucli.StringFlag{Name: "restore", Usage: "bring a lost cluster back from the `DESTINATION` of its backups"},
			}, recoveryFlags()),
			Action: ctl.Counted(1, 1, func(ctx *ucli.Context) error {
				v := installVerb{inspectVerbs: inspectVerbs{c}, ctx: ctx, answers: bufio.NewReader(c.In), applets: ctl.AppletNames(applets)}
				return v.run()
			}),
		},
	}
}

type installVerb struct {
	inspectVerbs
	ctx     *ucli.Context
	applets []string
	answers *bufio.Reader
	target  openssh.Target
	members []registry.Entry // of the cluster to join; none for a new one

	// The rest is nil, except in `nodectl replace`.

	fits     func(architecture string, disk, memory uint64) error // see takeover.Installation
	enrolled func(takeover.Login) error
}

func (v installVerb) run() (err error) {
	v.target, err = openssh.Parse(v.ctx.Args().First())
	if err == nil {
		err = cmp.Or(checkRestoreOptions(v.Call, v.ctx), v.checkOptions())
	}
	if err != nil {
		return cli.Usagef("%w", err)
	}
	request, err := v.request()
	if err != nil {
		return err
	}
	if v.ctx.IsSet("restore") {
		return v.restore(request)
	}
	v.members, err = v.currentMembers()
	if contexts.IsRevoked(err) {
		return err
	}
	if err != nil {
		return fmt.Errorf("cannot add a node to the current cluster: %w; for a separate, empty cluster, pass --new-cluster", err)
	}
	return v.conclude(v.install(request))
}

// conclude takes the result of the work on the server.
func (v installVerb) conclude(err error) error {
	if errors.Is(err, takeover.ErrDryRun) {
		v.say("this is a dry run, and nothing was changed")
		return nil
	}
	if err != nil {
		return errors.New(ctl.OneLine(v.target.Host + ": " + err.Error()))
	}
	return nil
}

func (v installVerb) install(request takeover.Request) error {
	done, err := v.expectServer()
	if err != nil {
		return err
	}
	defer done()
	node, isNew, err := v.takeOver(v.installation(request))
	if err != nil {
		return err
	}
	if err := v.enroll(node, isNew); err != nil || v.enrolled == nil {
		return err
	}
	return v.enrolled(node)
}

// installation lacks only the Slot.
func (v installVerb) installation(request takeover.Request) takeover.Installation {
	return takeover.Installation{
		Request: request, Shell: takeover.SSH(v.target), Host: v.target.Host, Replace: v.ctx.Bool("replace"), Timeout: v.ctx.Duration("timeout"),
		Command: "nodectl " + strings.Join(v.Args, " "), Replicas: v.replicas(), DryRun: v.ctx.Bool("dry-run"),
		Role: v.role, Confirm: v.confirm, OfferWindow: v.offerWindow, Say: v.say, Fits: v.fits,
		IsUnattended: v.ctx.Bool("yes"), AcceptsNetworkLoss: v.ctx.Bool("accept-network-loss"),
	}
}

// takeOver returns when the server is a node. isNew is false if it was one before.
func (v installVerb) takeOver(i takeover.Installation) (node takeover.Login, isNew bool, err error) {
	scratch, err := os.MkdirTemp("", "nodectl-install")
	if err != nil {
		return node, false, err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	i.Slot = func(ctx context.Context, architecture string) (slotdir.Slot, error) {
		images, err := slotdir.Find(imageChoice(v.ctx), scratch, v.say)
		if err != nil {
			return slotdir.Slot{}, err
		}
		return images.For(ctx, architecture, v.ctx.String("flavor"))
	}
	node, isNew, err = i.Run(v.ctx.Context)
	if err == nil && !isNew {
		v.say(v.target.Host + " runs corebox already, so its disk and its settings stay as they are")
	}
	return node, isNew, err
}

func (v installVerb) checkOptions() error {
	if err := checkImageChoice(v.ctx); err != nil {
		return err
	}
	if v.ctx.Duration("timeout") < time.Minute {
		return errors.New("--timeout must be at least 1m")
	}
	if err := registry.CheckName(v.ctx.String("name")); err != nil && v.ctx.IsSet("name") {
		return err
	}
	if _, err := parseSubnet(v.ctx.String("subnet")); err != nil && v.ctx.IsSet("subnet") {
		return err
	}
	if window := v.ctx.String("window"); window != "" {
		text := fmt.Appendf(nil, "#cloud-config\nwrite_files: [{path: /etc/corebox/update.conf, content: %q}]", "REBOOT_WINDOW="+window)
		if ctl.OneLine(window) != window || provision.Check(provision.Document{Text: text}, v.applets).Failed() {
			return fmt.Errorf("invalid window %.80q: write it like '03:00 2h' or 'Sat,Sun 02:00 3h', in UTC and without a time zone", window)
		}
	}
	isApart := v.ctx.Bool("new-cluster") || v.ctx.Bool("no-cluster")
	if isApart && ctl.HasCredentialsOption(v.Call, v.ctx) {
		return cli.Usagef("--credentials names a cluster to join, so it cannot be combined with --new-cluster or --no-cluster")
	}
	if err := ctl.Exclusive(v.ctx, "no-cluster", "new-cluster", "context", "subnet"); err != nil {
		return err
	}
	return ctl.Exclusive(v.ctx, "new-cluster", "context")
}

func (v installVerb) request() (r takeover.Request, err error) {
	r = takeover.Request{Disk: v.ctx.String("disk"), Name: v.ctx.String("name"), Window: v.ctx.String("window"), Wipe: v.ctx.StringSlice("wipe")}
	r.Image = imageChoice(v.ctx).String() + v.ctx.String("flavor")
	r.Subnet, _ = parseSubnet(v.ctx.String("subnet")) // checkOptions has read it
	if v.ctx.IsSet("ssh-key") {
		r.Keys, err = source.ReadKeys(v.ctx.String("ssh-key"))
		if err != nil {
			return r, fmt.Errorf("cannot use --ssh-key: %w", err)
		}
	}
	if v.ctx.IsSet("network") {
		d, err := provision.ReadDocument(v.ctx.String("network"), "")
		if err != nil {
			return r, cli.Cannot("read", v.ctx.String("network"), err)
		}
		r.Network = d.Text
	}
	if !v.ctx.IsSet("config") {
		return r, nil
	}
	d, err := provision.ReadDocument(v.ctx.String("config"), "")
	if err != nil {
		return r, cli.Cannot("read", v.ctx.String("config"), err)
	}
	r.Config, err = d.Bundle(v.applets, v.Err)
	if err == nil && d.EncryptsState() {
		err = errors.New("cannot encrypt STATE this way, because the host keys would stay unencrypted on the disk; use 'corebox install' in a rescue system")
	}
	return r, err
}

// parseSubnet reads CIDR notation as `nodectl join` does, whose package the client lacks.
func parseSubnet(text string) (netip.Prefix, error) {
	subnet, err := netip.ParsePrefix(text)
	if err != nil {
		return subnet, fmt.Errorf("invalid subnet %.60q: use the form 10.0.0.0/24", text)
	}
	return subnet.Masked(), nil
}

// answer returns "" at the end of the input too.
func (v installVerb) answer(question string) string {
	_, _ = fmt.Fprint(v.Err, ctl.OneLine(question)+" ") // there is nowhere else to ask
	line, _ := v.answers.ReadString('\n')
	return strings.ToLower(strings.TrimSpace(line))
}

func (v installVerb) confirm(question string) error {
	if v.ctx.Bool("yes") || v.answer(question+" Type yes:") == "yes" {
		return nil
	}
	return errors.New("you have not agreed; type yes, or pass --yes")
}

// offerWindow means the operator's night.
func (v installVerb) offerWindow() string {
	if v.ctx.Bool("yes") || strings.HasPrefix(v.answer("Reboot for updates only between 03:00 and 05:00 of your time? [Y/n]"), "n") {
		return ""
	}
	year, month, day := time.Now().Date()
	return time.Date(year, month, day, 3, 0, 0, 0, time.Local).UTC().Format("15:04") + " 2h"
}
