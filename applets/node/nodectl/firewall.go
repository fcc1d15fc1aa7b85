//go:build !client

package nodectl

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/series"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

func firewallCommand(c *cli.Call) *ucli.Command {
	return &ucli.Command{
		Name: "firewall", Usage: "Show the host firewall's rules and their counters", Description: "sudo nodectl firewall\nsudo nodectl firewall reload",
		Flags:  []ucli.Flag{ctl.FormatFlag()},
		Action: onFirewall(func(ctx *ucli.Context, host provision.Firewall) error { return showFirewall(c, ctx, host) }),
		Subcommands: []*ucli.Command{
			{
				Name: "check", ArgsUsage: "FILE...", Usage: "Check files of rules and print the rules; works on any host", Description: "nodectl firewall check firewall.conf",
				Flags: []ucli.Flag{ctl.FormatFlag()}, Action: func(ctx *ucli.Context) error { return checkFirewall(c, ctx) },
			}, {
				Name: "reload", Usage: "Load the node's files after an edit, unless they are invalid or lock you out", Description: "sudo nodectl firewall reload",
				Action: onFirewall(func(_ *ucli.Context, host provision.Firewall) error { return loadFirewall(c, host, host.Reload) }),
			}, {
				Name: "unload", Usage: "Open all ports until the next reload or boot", Description: "sudo nodectl firewall unload",
				Action: onFirewall(func(_ *ucli.Context, host provision.Firewall) error { return host.Unload() }),
			},
			// For corebox-firewall.service, and for configs.
			{Name: "load", Hidden: true, Action: onFirewall(func(_ *ucli.Context, host provision.Firewall) error { return loadFirewall(c, host, host.Load) })},
			// For sshd.
			{Name: "follow-sshd", Hidden: true, Action: onFirewall(func(_ *ucli.Context, host provision.Firewall) error { return host.FollowSSHD() })},
			{Name: "check-first-boot", Hidden: true, Action: onFirewall(func(_ *ucli.Context, host provision.Firewall) error { return host.CheckFirstBoot() })},
			// For corebox-firewall-restore.service.
			{Name: "keep", Hidden: true, Action: onFirewall(func(ctx *ucli.Context, host provision.Firewall) error { return keepFirewall(c, ctx, host) })},
		},
	}
}

// onFirewall wraps a verb that needs root on a node.
func onFirewall(action func(*ucli.Context, provision.Firewall) error) ucli.ActionFunc {
	return func(ctx *ucli.Context) error {
		if !ctl.IsNode() {
			return errors.New("cannot do this here: not a corebox node; 'nodectl firewall check' works on any host")
		}
		if os.Geteuid() != 0 {
			return errors.New("cannot do this as an ordinary user; use sudo")
		}
		return action(ctx, provision.Firewall{Root: string(local.FindRoot())})
	}
}

// loadFirewall also clears the failure that an invalid file gave the unit at boot.
func loadFirewall(c *cli.Call, host provision.Firewall, load func() error) error {
	hadProblem := host.HasProblem()
	err := load()
	if !host.LoadedAt().IsZero() {
		_ = exec.Command("systemctl", "start", "--no-block", "corebox-firewall-restore.service").Run() // the status reports rules that stay lost
	}
	if err != nil {
		return err
	}
	if problem := host.Problem(); problem != "" {
		_, _ = fmt.Fprint(c.Err, "warning: ", problem)
	}
	if hadProblem {
		_ = exec.Command("systemctl", "reset-failed", "corebox-firewall.service").Run() // the rules are loaded either way
	}
	return nil
}

func keepFirewall(c *cli.Call, ctx *ucli.Context, host provision.Firewall) error {
	const firstPassed = 3 // sd_listen_fds(3); the unit makes it non-blocking
	var socket *os.File
	if os.Getenv("LISTEN_PID") == strconv.Itoa(os.Getpid()) {
		socket = os.NewFile(firstPassed, "nftables")
	}
	return host.Keep(ctx.Context, socket, c.Err)
}

func checkFirewall(c *cli.Call, ctx *ucli.Context) error {
	files := ctx.Args().Slice()
	if len(files) == 0 {
		return cli.Usagef("missing file; see 'nodectl firewall check --help'")
	}
	rules, err := provision.CheckFirewall(files)
	if err != nil {
		return err
	}
	if ctx.String("output") == "json" {
		return json.NewEncoder(c.Out).Encode(append([]string{}, rules...))
	}
	for _, rule := range rules {
		_, _ = fmt.Fprintln(c.Out, rule) // Flush reports the error
	}
	return c.Out.Flush()
}

// showFirewall fails if the kernel does not have what the files say.
func showFirewall(c *cli.Call, ctx *ucli.Context, host provision.Firewall) error {
	s, err := host.Status()
	if err != nil {
		return err
	}
	rows := [][]string{{"PACKETS", "BYTES", "ORIGIN", "RULE"}}
	for _, r := range s.Rules {
		origin := cmp.Or(strings.TrimPrefix(r.Origin, "/etc/corebox/"), "built in")
		rows = append(rows, []string{strconv.FormatUint(r.Packets, 10), strconv.FormatUint(r.Bytes, 10), origin, r.Rule + ruleNote(r, s.ClusterPorts, s.TunnelPort)})
	}
	if !s.On {
		rows = [][]string{{"the firewall is off: all ports are open"}}
	}
	if err := ctl.PrintRows(c.Out, ctx, s, rows); err != nil {
		return err
	}
	if s.Problem != "" {
		return errors.New(s.Problem)
	}
	return nil
}

// ruleNote says what the parts of a rule that depend on the cluster stand for now.
func ruleNote(r provision.FirewallRule, clusterPorts []uint16, tunnelPort uint16) string {
	var notes []string
	if strings.HasPrefix(r.Rule, "allow cluster") {
		ports := lists.Map(clusterPorts, func(port uint16) string { return strconv.Itoa(int(port)) })
		notes = append(notes, "ports: "+shortList(ports))
		if r.Origin == "" && tunnelPort != 0 {
			notes = append(notes, fmt.Sprintf("for the nodes' tunnel: udp %d", tunnelPort))
		}
	}
	if r.Nodes != nil {
		notes = append(notes, "nodes: "+shortList(r.Nodes))
	}
	if len(r.Ungranted) > 0 {
		notes = append(notes, "labels not granted: "+shortList(r.Ungranted))
	}
	if len(notes) == 0 {
		return ""
	}
	return " (" + strings.Join(notes, "; ") + ")"
}

func shortList(items []string) string {
	return cmp.Or(series.Brief(items, 5, ", "), "none")
}
