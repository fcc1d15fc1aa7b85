package nodectl

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/kubernetes"
)

// kubernetesVerbs are the verbs of `nodectl kubernetes`.
type kubernetesVerbs struct {
	inspectVerbs
	applets cli.Table
}

func kubernetesCommand(call *cli.Call, applets cli.Table) *ucli.Command {
	k := kubernetesVerbs{inspectVerbs{call}, applets}
	flags := func(timeout time.Duration, own ...ucli.Flag) []ucli.Flag {
		return append(own, ctl.TimeoutFlag(timeout), ctl.CredentialsFlag())
	}
	return &ucli.Command{
		Name: "kubernetes", Usage: "Run Kubernetes on the cluster", Description: "sudo nodectl kubernetes enable\nnodectl kubernetes status",
		Subcommands: append([]*ucli.Command{{
			Name: "enable", Usage: "Set Kubernetes up on the nodes with the label kubernetes, or on all", Description: "sudo nodectl kubernetes enable --version 1.37", Action: k.enable,
			Flags: flags(30*time.Minute,
				&ucli.StringFlag{Name: "version", Usage: "install `VERSION`; 1.MINOR is its latest patch", DefaultText: fmt.Sprintf("1.%d, or the newest of a bundle", kubernetes.DefaultMinor)},
				&ucli.StringFlag{Name: "addons", Usage: "install the add-ons in `LIST`; '' is none", DefaultText: "as before, or flannel,local-path,metrics-server"},
				&ucli.StringFlag{Name: "pod-network", Usage: "give pods addresses from `CIDR`", DefaultText: "10.244.0.0/16"},
				&ucli.StringFlag{Name: "service-network", Usage: "give Services addresses from `CIDR`", DefaultText: "10.96.0.0/12"},
				&ucli.StringFlag{Name: "mirror", Usage: "take the programs from `URL`, or from a bundle's directory", DefaultText: "as before, or upstream"},
				&ucli.StringFlag{Name: "registry", Usage: "pull the images from `HOST[/PATH]`", DefaultText: "as before, or upstream"}),
		}, {
			Name: "status", Usage: "Show each node's part in Kubernetes; fails unless all, DNS and the add-ons are ready", Description: "nodectl kubernetes status -o json", Action: k.status,
			Flags: flags(30*time.Second, ctl.FormatFlag()),
		}, {
			Name: "kubeconfig", Usage: "Print a kubeconfig for an administrator", Description: "ssh core@node1 sudo nodectl kubernetes kubeconfig > kubeconfig", Action: k.kubeconfig,
			Flags: flags(30*time.Second,
				&ucli.StringFlag{Name: "server", Usage: "reach the API at `HOST:PORT`", DefaultText: "a control-plane node"},
				&ucli.DurationFlag{Name: "ttl", Value: 90 * 24 * time.Hour, Usage: "the certificate expires after `DURATION`"}),
		}, {
			Name: "upgrade", ArgsUsage: "VERSION", Usage: "Upgrade the control plane, and then one kubelet after the other", Description: "sudo nodectl kubernetes upgrade 1.38",
			Flags: flags(2 * time.Hour), Action: ctl.Counted(1, 1, k.upgrade),
		}, {
			Name: "bundle", ArgsUsage: "DIRECTORY", Usage: "Download the programs and images, for nodes without the Internet", Action: ctl.Counted(1, 1, k.bundle),
			Description: "nodectl kubernetes bundle --version 1.37 ./bundle",
			Flags: []ucli.Flag{
				&ucli.StringFlag{Name: "version", Usage: "add `VERSION`; 1.MINOR is its latest patch", DefaultText: fmt.Sprint("1.", kubernetes.DefaultMinor)},
				&ucli.StringFlag{Name: "arch", Usage: "for nodes of the architecture `ARCH`: amd64 or arm64", DefaultText: "this host's"},
				&ucli.StringFlag{Name: "mirror", Usage: "download the programs from `URL`", DefaultText: "upstream"},
				&ucli.StringFlag{Name: "registry", Usage: "pull the images from `HOST[/PATH]`", DefaultText: "upstream"},
			},
		}, {
			Name: "renew", Usage: "Renew the control plane's certificates now", Description: "sudo nodectl kubernetes renew", Flags: flags(30 * time.Minute),
			Action: func(ctx *ucli.Context) error {
				return k.operate(ctx, func(call context.Context, o kubernetes.Operator) error { return o.Renew(call) })
			},
		}, {
			Name: "remove", ArgsUsage: "NODE", Usage: "Drain a node, and take it out of Kubernetes", Description: "sudo nodectl kubernetes remove node4", Action: ctl.Counted(1, 1, k.remove),
			Flags: flags(30*time.Minute, &ucli.BoolFlag{Name: "force", Usage: "do not drain the node, and do not wait for one that is down"}),
		}, {
			Name: "disable", Usage: "Take Kubernetes off all nodes, and delete its objects", Description: "sudo nodectl kubernetes disable --delete-objects", Action: k.disable,
			Flags: flags(30*time.Minute, &ucli.BoolFlag{Name: "delete-objects", Usage: "confirm that all of Kubernetes' objects are to be deleted"}),
		}}, kubernetesUnitCommands()...),
	}
}

func (k kubernetesVerbs) operate(ctx *ucli.Context, command func(context.Context, kubernetes.Operator) error) error {
	return ctl.CallStore(ctx, ctx.Duration("timeout"), func(call context.Context, store *clientv3.Client) error {
		return command(call, kubernetes.NewOperator(store, ctl.Author(ctx), ctl.AppletNames(k.applets), k.say, k.Err))
	})
}

func (k kubernetesVerbs) enable(ctx *ucli.Context) error {
	options := kubernetes.Options{Version: ctx.String("version")}
	for name, to := range map[string]**string{"mirror": &options.Mirror, "registry": &options.Registry} {
		if ctx.IsSet(name) {
			*to = new(ctx.String(name))
		}
	}
	for name, to := range map[string]*netip.Prefix{"pod-network": &options.PodNetwork, "service-network": &options.ServiceNetwork} {
		if err := to.UnmarshalText([]byte(ctx.String(name))); err != nil {
			return cli.Usagef("invalid --%s %.50q: use a network such as 10.244.0.0/16", name, ctx.String(name))
		}
	}
	if ctx.IsSet("addons") {
		options.Addons = new(strings.Fields(strings.ReplaceAll(ctx.String("addons"), ",", " ")))
	}
	return k.operate(ctx, func(call context.Context, o kubernetes.Operator) error { return o.Enable(call, options) })
}

func (k kubernetesVerbs) upgrade(ctx *ucli.Context) error {
	return k.operate(ctx, func(call context.Context, o kubernetes.Operator) error { return o.Upgrade(call, ctx.Args().First()) })
}

func (k kubernetesVerbs) bundle(ctx *ucli.Context) error {
	arch := cmp.Or(ctx.String("arch"), runtime.GOARCH)
	if arch != "amd64" && arch != "arm64" {
		return cli.Usagef("invalid --arch %.40q: use amd64 or arm64", arch)
	}
	dir, err := filepath.Abs(ctx.Args().First())
	if err != nil {
		return err
	}
	version, err := kubernetes.Bundle(ctx.Context, dir, arch, ctx.String("version"), ctx.String("mirror"), ctx.String("registry"))
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(k.Out, "added Kubernetes %s for %s to %s\n", version, arch, dir)
	return err
}

func (k kubernetesVerbs) remove(ctx *ucli.Context) error {
	return k.operate(ctx, func(call context.Context, o kubernetes.Operator) error {
		return o.Remove(call, ctx.Args().First(), ctx.Bool("force"))
	})
}

func (k kubernetesVerbs) disable(ctx *ucli.Context) error {
	if !ctx.Bool("delete-objects") {
		return cli.Usagef("this stops every pod, and deletes all of Kubernetes' objects; add --delete-objects to do so")
	}
	return k.operate(ctx, func(call context.Context, o kubernetes.Operator) error { return o.Disable(call) })
}

func (k kubernetesVerbs) kubeconfig(ctx *ucli.Context) error {
	server := strings.TrimPrefix(ctx.String("server"), "https://")
	if _, _, err := net.SplitHostPort(server); server != "" && err != nil {
		return cli.Usagef("invalid --server %.80q: use HOST:PORT, such as node1.example.com:6443", server)
	}
	if ttl := ctx.Duration("ttl"); ttl < time.Minute || ttl > 366*24*time.Hour {
		return cli.Usagef("--ttl takes 1m to 8784h, because Kubernetes cannot revoke a certificate")
	}
	return k.operate(ctx, func(call context.Context, o kubernetes.Operator) error {
		text, err := o.Kubeconfig(call, server, ctx.Duration("ttl"))
		if err != nil {
			return err
		}
		_, err = k.Out.Write(text)
		return err
	})
}

func (k kubernetesVerbs) status(ctx *ucli.Context) error {
	return k.operate(ctx, func(call context.Context, o kubernetes.Operator) error {
		status, err := o.Status(call)
		if err != nil {
			return err
		}
		rows := [][]string{{"NODE", "ROLE", "API SERVER", "KUBELET", "CERTIFICATES EXPIRE", "STATE"}}
		for _, n := range status.Nodes {
			expires := ""
			if !n.Expires.IsZero() {
				expires = n.Expires.Format(time.DateOnly)
			}
			rows = append(rows, []string{n.Name, n.Role, n.APIServer, n.Kubelet, expires, n.State})
		}
		if err := ctl.PrintRows(k.Out, ctx, status, rows, "CERTIFICATES EXPIRE"); err != nil {
			return err
		}
		return status.Err()
	})
}
