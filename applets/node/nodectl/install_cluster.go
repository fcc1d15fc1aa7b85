package nodectl

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/contexts"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/takeover"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// This file is the end of `nodectl install`: it makes a node a member. Each step can be repeated.

// unfinishedFile is on a node from before the command starts a cluster there until that has a context.
const unfinishedFile = "/var/lib/corebox/install-unfinished"

// settingsScript prints a node's update settings in the order in which they apply, and its place in a cluster.
const settingsScript = `cd /etc/corebox
grep -hs = /usr/lib/corebox/update.conf update.conf update.conf.d/*.conf
date +zone=%Z
if [ -e update-root.json ] || [ -e /usr/lib/corebox/update-root.json ]; then echo publisher=yes; fi
if [ -e ` + unfinishedFile + ` ]; then echo unfinished=yes; fi
if [ -e ` + succession.JournalFile + ` ]; then echo "restore=$(cat ` + succession.JournalFile + `)"; fi
if [ -e ` + rehearsal.File + ` ]; then echo rehearsed=yes; fi
state=` + local.StateFile + `
if [ -e $state ]; then printf state=; tr -d '\n' <$state; echo; fi
if [ -e cluster.conf ] || [ -e $state ]; then echo member=yes; fi`

// currentMembers also proves, before anything is erased, that the cluster would give this user a token.
func (v installVerb) currentMembers() (members []registry.Entry, err error) {
	_, alone := local.FindRoot().State()
	hasNoCluster := ctl.SelectedCluster(v.ctx).Dir == "" && alone != nil
	if v.ctx.Bool("new-cluster") || v.ctx.Bool("no-cluster") || hasNoCluster {
		return nil, nil
	}
	if _, err := ctl.OperatorAccess(v.ctx); err != nil {
		return nil, err
	}
	err = ctl.CallStore(v.ctx, time.Minute, func(call context.Context, store *clientv3.Client) (err error) {
		members, _, err = registry.List(call, store)
		return err
	})
	return members, err
}

func (v installVerb) replicas() (joinPorts []netip.AddrPort) {
	for _, member := range v.members {
		if member.Replica {
			joinPorts = append(joinPorts, netip.AddrPortFrom(member.Address, layout.JoinPort))
		}
	}
	return joinPorts
}

func (v installVerb) nodeName(hostname string) string {
	label, _, _ := strings.Cut(strings.ToLower(hostname), ".")
	return cmp.Or(v.ctx.String("name"), label)
}

func (v installVerb) address(user string) string {
	v.target.User = cmp.Or(user, v.target.User)
	return v.target.String()
}

func (v installVerb) role(hostname string) (string, error) {
	if v.ctx.Bool("no-cluster") {
		return "a node in no cluster", nil
	}
	name := v.nodeName(hostname)
	if err := contexts.CheckName(name); err != nil {
		return "", fmt.Errorf("its host name does not suit a node, so pass --name: %w", err)
	}
	if slices.ContainsFunc(v.members, func(e registry.Entry) bool { return e.Name == name }) {
		return "", fmt.Errorf("the cluster has a node %s; pass another --name or, if this server replaces it, run 'nodectl remove %[1]s'", name)
	}
	if len(v.members) > 0 {
		current := ctl.SelectedCluster(v.ctx) // without its addresses, which may change before a command is repeated
		return "a node of the cluster " + cmp.Or(current.Name, current.String()), nil
	}
	store, err := contexts.UserStore()
	if err != nil {
		return "", err
	}
	if old, err := store.Get(name); err == nil && !slices.Equal(old.Addresses, []string{v.address(takeover.NodeUser)}) {
		return "", fmt.Errorf("the context %s exists; pass another --name", old)
	}
	return "the first node of a new cluster", nil
}

func (v installVerb) enroll(node takeover.Login, isNew bool) error {
	if v.ctx.Bool("dry-run") {
		return v.foresee(node)
	}
	v.say("waiting until the node is healthy")
	isCopying, unhealthy := node.AwaitHealth(v.ctx.Context, v.ctx.Duration("timeout"))
	settings, err := v.readSettings(node)
	if err != nil {
		return err
	}
	if err := v.makeMember(node, isNew, settings); err != nil {
		return err
	}
	v.explainNode(node, settings, isCopying)
	if unhealthy != nil {
		return fmt.Errorf("the node is not healthy: %w", unhealthy)
	}
	if len(v.members) == 0 && !v.ctx.Bool("no-cluster") {
		v.offerUpkeep(v.nodeName(node.Hostname), settings)
	}
	return nil
}

// foresee is enroll for a dry run. It returns takeover.ErrDryRun unless the command would fail.
func (v installVerb) foresee(node takeover.Login) error {
	settings, err := v.readSettings(node)
	if err != nil {
		return err
	}
	if settings["member"] != "" {
		_, err := v.checkMember(node, settings)
		return cmp.Or(err, takeover.ErrDryRun)
	}
	role, err := v.role(node.Hostname)
	if err != nil {
		return err
	}
	v.say("it would be " + role)
	return takeover.ErrDryRun
}

// readSettings returns what settingsScript prints.
func (v installVerb) readSettings(node takeover.Login) (map[string]string, error) {
	output, err := node.AsRoot(v.ctx.Context, strings.NewReader(settingsScript), "sh")
	if err != nil {
		return nil, err
	}
	settings := map[string]string{}
	for line := range strings.Lines(string(output)) {
		key, value, _ := strings.Cut(line, "=")
		settings[strings.TrimSpace(key)] = strings.Trim(value, "\"' \r\n")
	}
	return settings, nil
}

func (v installVerb) explainNode(node takeover.Login, settings map[string]string, isCopying bool) {
	v.say("log in with 'ssh " + v.address(node.User) + "'")
	v.explainUpdates(settings)
	if isCopying {
		v.say("mirror: the second disk protects the data only once its copy is complete; 'nodectl mirror' on the node shows the progress")
	}
}

// memberOptions are for `nodectl init` and `nodectl join` on the node.
func (v installVerb) memberOptions(name string) []string {
	options := []string{"--name", name, "--timeout", v.ctx.Duration("timeout").String()}
	if v.ctx.IsSet("subnet") {
		options = append(options, "--subnet", v.ctx.String("subnet"))
	}
	return options
}

func (v installVerb) makeMember(node takeover.Login, isNew bool, settings map[string]string) (err error) {
	const repeatable = "corebox is installed, and you can repeat this command, but: %w"
	hasContext := false
	switch {
	case settings["member"] != "":
		hasContext, err = v.checkMember(node, settings)
	case !v.ctx.Bool("no-cluster"):
		if err := v.enter(node, isNew); err != nil {
			return fmt.Errorf(repeatable, err)
		}
	case v.ctx.IsSet("name") && v.ctx.String("name") != node.Hostname:
		err = fmt.Errorf("its host name is %s, and --name does not rename it", node.Hostname)
	}
	if err != nil || v.ctx.Bool("no-cluster") {
		return err
	}
	if err := v.checkTunnel(node.Hostname, settings); err != nil {
		return fmt.Errorf(repeatable, err)
	}
	if err := v.remember(node, hasContext); err != nil {
		return fmt.Errorf(repeatable, err)
	}
	return nil
}

func (v installVerb) enter(node takeover.Login, isNew bool) error {
	role, err := v.role(node.Hostname)
	if err == nil && !isNew {
		err = v.confirm("Make it " + role + "?")
	}
	if err != nil {
		return err
	}
	v.say("making it " + role)
	options := v.memberOptions(v.nodeName(node.Hostname))
	if len(v.members) == 0 {
		if _, err := node.AsRoot(v.ctx.Context, nil, "touch", unfinishedFile); err != nil {
			return err
		}
		_, err := node.AsRoot(v.ctx.Context, nil, append([]string{"nodectl", "init"}, options...)...)
		return err
	}
	return asOperator(v.ctx, func(call context.Context, a authority.Authority) error {
		t, err := a.NewToken(call, time.Hour, authority.Ticket{Uses: 1, Name: v.ctx.String("name")})
		if err != nil {
			return err
		}
		_, err = node.AsRoot(v.ctx.Context, strings.NewReader(t.String()), slices.Concat([]string{"nodectl", "join"}, options, []string{"-"})...)
		return err
	})
}

// remember gives a new cluster a context, and the current one a further address.
func (v installVerb) remember(node takeover.Login, hasContext bool) error {
	store, err := contexts.UserStore()
	if err != nil {
		return err
	}
	name, address := v.nodeName(node.Hostname), v.address(node.User)
	if len(v.members) == 0 {
		old, _ := store.Get(name) // there is rarely one
		request := contexts.Request{Name: name, Addresses: []string{address}, Replace: slices.Equal(old.Addresses, []string{address})}
		if hasContext {
			v.say("no cluster is started: it is already a node of " + old.String() + ", with its applications and data")
			err = old.Try(v.ctx.Context)
		} else {
			_, err = store.Add(v.ctx.Context, request)
		}
		if err != nil {
			return err
		}
		if err := store.Use(name); err != nil {
			return err
		}
		clusterVerbs{v.Call}.warnOfOverrides()
		v.say("the current context is now " + name)
		_, err = node.AsRoot(v.ctx.Context, nil, "rm", "-f", unfinishedFile) // LAST, because it ends the right to repeat --new-cluster
		return err
	}
	current := ctl.SelectedCluster(v.ctx)
	v.say("it is a node of the cluster " + current.String())
	const enough = 5
	if current.Name == "" || len(current.Entries()) >= enough || slices.Contains(current.Addresses, address) {
		return nil
	}
	return setAddresses(v.Call, v.ctx, store, current.Name, append(current.Entries(), address))
}

func (v installVerb) explainUpdates(settings map[string]string) {
	switch {
	case settings["REPOSITORY"] == "" && settings["publisher"] != "":
		v.say("updates: none until you put your publisher's REPOSITORY into its /etc/corebox/update.conf")
	case settings["REPOSITORY"] == "":
		v.say("updates: only when you run 'make upgrade' in your clone; 'nodectl upgrade-timer' does that each day")
	case settings["UPDATES"] == "off":
		v.say("updates: only when you run 'sudo updatectl apply' on the node")
	default:
		v.say("updates: automatic, from the channel " + cmp.Or(settings["CHANNEL"], "stable") + " of " + settings["REPOSITORY"])
	}
	switch {
	case settings["REBOOT_STRATEGY"] == "off":
		v.say("reboots: only when you reboot it")
	case settings["REBOOT_WINDOW"] != "":
		v.say("reboots: after an update, in the window " + settings["REBOOT_WINDOW"] + " (" + settings["zone"] + ")")
	default:
		v.say("reboots: after an update, at any hour; for a night window, put 'REBOOT_WINDOW=03:00 2h' into its /etc/corebox/update.conf")
	}
}
