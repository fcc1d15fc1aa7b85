package nodectl

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/contexts"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/applets/node/nodectl/internal/restic"
	"github.com/corebox-os/corebox/applets/node/nodectl/internal/takeover"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// This file is `nodectl install --restore` up to its question. Nothing here changes the server.

func restoreAccess() appverb.AccessOptions {
	return appverb.AccessOptions{SSHKey: "sftp-key", Image: "restic-image"}
}

// recoveryFlags are the options that go with --restore.
func recoveryFlags() []ucli.Flag {
	return append([]ucli.Flag{
		&ucli.BoolFlag{Name: "rehearse", Usage: "with --restore: prove the recovery on a spare server, without any effect outside it"},
		&ucli.StringFlag{Name: "snapshot", Usage: "with --restore: take the saved cluster with this `ID` (default: the newest)"},
		&ucli.GenericFlag{Name: "data-from", Value: new(repeated.Values), Usage: "with --restore: take an application's data from its snapshot `ID`; may be repeated"},
		&ucli.GenericFlag{Name: "empty-volumes", Value: new(repeated.Values), Usage: "with --restore: start `APPLICATION[/SERVICE]` without the data that has no backup; may be repeated"},
	}, restoreAccess().Flags()...)
}

func checkRestoreOptions(c *cli.Call, ctx *ucli.Context) error {
	if !ctx.IsSet("restore") {
		for _, flag := range recoveryFlags() {
			if name := flag.Names()[0]; ctx.IsSet(name) {
				return fmt.Errorf("--%s goes with --restore", name)
			}
		}
		return nil
	}
	id := ctx.String("snapshot")
	switch {
	case !strings.ContainsAny(ctx.String("restore"), ":/"):
		return fmt.Errorf("%.80q is no destination, such as s3:https://HOST/BUCKET or an absolute path on the server", ctx.String("restore"))
	case ctx.IsSet("snapshot") && (id == "" || strings.Trim(id, "0123456789abcdef") != ""):
		return errors.New("--snapshot takes the ID of a saved cluster, or its beginning; --dry-run lists them")
	case ctl.HasCredentialsOption(c, ctx):
		return errors.New("--restore starts a cluster, so it cannot be combined with --credentials")
	}
	return ctl.Exclusive(ctx, "restore", "no-cluster", "context")
}

// A restoreVerb is one run of the command.
type restoreVerb struct {
	installVerb
	command      *appverb.Command
	destination  apps.Destination
	recovery     *apps.SavedCluster // nil until examine has passed
	plan         plan.Recovery
	name         string // of the node
	architecture string // of the node, as Go calls it
	context      string // that the cluster gets
}

func (v installVerb) restore(request takeover.Request) (err error) {
	if request.NamesCluster() {
		return cli.Usagef("--restore starts the cluster, so take /etc/corebox/cluster.conf out of the config")
	}
	r := &restoreVerb{installVerb: v, command: appverb.New(v.Call, nil, apps.Words{})}
	r.command.Applets = v.applets
	r.destination, err = restoreAccess().Destination(v.ctx, v.ctx.String("restore"))
	if err != nil {
		return err
	}
	r.destination.Password, err = r.command.BackupPassword(v.ctx, func() (string, error) { return r.command.AskPassword("Password for the backups: ") })
	if err != nil {
		return err
	}
	return v.conclude(r.run(request))
}

func (r *restoreVerb) isRehearsal() bool { return r.ctx.Bool("rehearse") }

func (r *restoreVerb) run(request takeover.Request) error {
	i := r.installation(request)
	i.Examine = r.examineOldSystem
	i.Role = func(string) (string, error) { return r.role(), nil }
	i.Command = "nodectl install --restore " + apps.PublicDestination(r.destination) + ", with the same options" // which may have credentials
	node, isNew, err := r.takeOver(i)
	if err != nil {
		return err
	}
	settings, err := r.readSettings(node)
	if err != nil {
		return err
	}
	begun, err := r.checkBegun(settings)
	if err != nil {
		return err
	}
	if r.recovery == nil {
		if err := r.examine(node, begun); err != nil {
			return err
		}
	}
	if r.ctx.Bool("dry-run") {
		return takeover.ErrDryRun
	}
	if !isNew {
		question := "Make it " + r.role() + "?"
		if begun.node != "" {
			question = "Go on?"
		}
		if err := r.confirm(question); err != nil {
			return err
		}
	}
	return r.bringBack(node, begun)
}

func (r *restoreVerb) role() string {
	if r.isRehearsal() {
		return "a rehearsal of the recovery from " + apps.PublicDestination(r.destination)
	}
	return "the first node of the cluster that is recovered from " + apps.PublicDestination(r.destination)
}

// examineOldSystem also refuses backups that the installation would erase, or that the node would not find.
func (r *restoreVerb) examineOldSystem(old takeover.Login, keeps func(repository string) error) (hostname string, err error) {
	if err := keeps(r.destination.Repository); err != nil {
		return "", err
	}
	if err := r.examine(old, restoreMark{}); err != nil {
		return "", err
	}
	for _, repository := range r.recovery.OwnRepositories() {
		if err := keeps(repository); err != nil && !errors.Is(err, takeover.ErrNoDirectory) { // the plan has said that
			return "", err
		}
	}
	return r.name, nil
}

// examine reads the destination from the server, and shows what would come back.
func (r *restoreVerb) examine(server takeover.Login, begun restoreMark) error {
	architecture, err := server.Architecture()
	if err != nil {
		return err
	}
	recovery, err := r.readDestination(server, cmp.Or(begun.Snapshot, r.ctx.String("snapshot")))
	if err != nil {
		return err
	}
	r.name = r.nodeName(server.Hostname)
	if nodes := recovery.Cluster.Nodes; len(nodes) == 1 && !r.ctx.IsSet("name") { // projects may name it, and its context
		r.name = nodes[0].Name
	}
	r.name = cmp.Or(begun.node, r.name)
	r.context, err = r.chooseContext(recovery, begun)
	if err != nil {
		return err
	}
	r.architecture = architecture.Go()
	if err := r.makePlan(recovery, begun); err != nil {
		return err
	}
	if err := r.showPlan(recovery); err != nil {
		return err
	}
	if err := r.checkFormer(server, recovery, begun); err != nil {
		return err
	}
	r.recovery = recovery
	return nil
}

// makePlan asks a cluster that has begun what is back already.
func (r *restoreVerb) makePlan(recovery *apps.SavedCluster, begun restoreMark) (err error) {
	if begun.context == "" {
		r.plan, err = recovery.Plan(apps.RecoveryTarget{Name: r.name, Architecture: r.architecture}, r.options())
		return err
	}
	return r.withClient(begun.context, func(client *apps.Client) (err error) {
		r.plan, err = client.PlanRecovery(r.ctx.Context, recovery, r.options())
		return err
	})
}

func (r *restoreVerb) options() apps.RecoveryOptions {
	return apps.RecoveryOptions{
		Node: r.name, Architecture: r.architecture, IsRehearsal: r.isRehearsal(),
		EmptyVolumes: repeated.Of(r.ctx, "empty-volumes"), DataFrom: repeated.Of(r.ctx, "data-from"),
	}
}

func (r *restoreVerb) readDestination(server takeover.Login, snapshot string) (*apps.SavedCluster, error) {
	r.say("reading " + apps.PublicDestination(r.destination) + " from " + r.target.Host)
	session, err := restic.Open(server.HelperCommand(r.ctx.Context, r.target, restic.Verb))
	if err != nil {
		return nil, err
	}
	defer session.Close()
	return apps.ReadDestination(r.ctx.Context, session.Run, r.destination, snapshot, r.Err)
}

func (r *restoreVerb) showPlan(recovery *apps.SavedCluster) error {
	r.say("restores " + recovery.Describe())
	if others := recovery.Alternatives(); others != "" && r.ctx.Bool("dry-run") {
		r.say(others)
	}
	r.say("")
	rows := r.plan.Rows(time.Now())
	if err := ctl.PrintRows(r.Out, r.ctx, rows, rows); err != nil {
		return err
	}
	r.say("")
	for _, note := range r.plan.Notes() {
		r.say(note)
	}
	return nil
}

// checkFormer refuses to make a second cluster that runs the same jobs, and writes to the same destination.
func (r *restoreVerb) checkFormer(server takeover.Login, recovery *apps.SavedCluster, begun restoreMark) error {
	if r.isRehearsal() {
		return nil
	}
	former, nodes := takeover.Former{CAs: recovery.Cluster.CAs}, recovery.Cluster.Nodes
	if begun.node == "" { // or else the latest cluster is this one
		former.CAs, nodes = former.CAs+recovery.Latest.CAs, slices.Concat(nodes, recovery.Latest.Nodes)
	}
	names := map[netip.Addr]string{}
	for _, n := range nodes {
		names[n.Address] = n.Name
		former.HostKeys = append(former.HostKeys, n.SSH.HostKeys...)
		for _, port := range n.SSH.Ports {
			former.SSHPorts = append(former.SSHPorts, netip.AddrPortFrom(n.Address, port))
		}
	}
	for address := range names {
		former.Ports = append(former.Ports, netip.AddrPortFrom(address, layout.JoinPort), netip.AddrPortFrom(address, layout.InspectPort))
	}
	addresses, err := former.Answering(r.ctx.Context, server)
	if err != nil {
		return err
	}
	var alive []string
	for _, address := range addresses {
		alive = append(alive, fmt.Sprintf("%s (%s)", names[address], address))
	}
	if len(alive) == 0 {
		alive, err = r.answeringContexts(former.CAs)
	}
	if err != nil || len(alive) == 0 {
		return err
	}
	return fmt.Errorf("the old cluster still answers on %s; switch that off first, or use 'nodectl replace' to replace one of its servers, "+
		"or add --rehearse to prove the recovery on a spare server", strings.Join(alive, " and "))
}

// answeringContexts returns the addresses at which a context reaches the cluster that has some CAs. The saved addresses may
// be those of a private network.
func (r *restoreVerb) answeringContexts(cas string) (alive []string, err error) {
	store, err := contexts.UserStore()
	if err != nil {
		return nil, err
	}
	for _, name := range store.Trusting(cas) {
		known, _ := store.Get(name) // a damaged one has no addresses
		alive = append(alive, known.Answering(r.ctx.Context)...)
	}
	return alive, nil
}
