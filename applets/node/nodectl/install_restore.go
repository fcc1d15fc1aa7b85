package nodectl

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/remoterestic"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/contexts"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/takeover"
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
		&ucli.StringFlag{Name: "as", Usage: "with --restore: replace only the lost `NODE`, and take its name; 'nodectl replace --lost' then brings each other node back"},
		&ucli.StringFlag{Name: "snapshot", Usage: "with --restore: take the saved cluster with this `ID` (default: the newest)"},
		&ucli.GenericFlag{Name: "data-from", Value: new(repeated.Values), Usage: "with --restore: take an application's data from its snapshot `ID`, or from the backup APPLICATION/NUMBER; may be repeated"},
		&ucli.GenericFlag{Name: "empty-volumes", Value: new(repeated.Values), Usage: "with --restore: start `APPLICATION[/SERVICE]` without the data that has no backup; may be repeated"},
		withoutDiskFlag("--restore"),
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
	case ctx.IsSet("as") && (ctx.String("as") == "" || ctx.IsSet("name")):
		return errors.New("--as takes the name of a lost node, and the server gets that name; it cannot be combined with --name")
	case ctl.HasCredentialsOption(c, ctx):
		return errors.New("--restore starts a cluster, so it cannot be combined with --credentials")
	}
	return ctl.Exclusive(ctx, "restore", "no-cluster", "context")
}

// A restoreVerb is one run of the command, and its apps.Workstation.
type restoreVerb struct {
	installVerb
	command     *appverb.Command
	destination apps.Destination
	wanted      succession.RestoreRequest
	server      succession.Server
	node        takeover.Login // once the server runs corebox
	state       local.State    // of that node, once it is a member

	// The rest is set by examine.

	saved     *apps.SavedCluster
	procedure *apps.Procedure
	name      string // of the node
	context   string // that the cluster gets
}

func (v installVerb) restore(request takeover.Request) (err error) {
	if request.NamesCluster() {
		return cli.Usagef("--restore starts the cluster, so take /etc/corebox/cluster.conf out of the config")
	}
	r := &restoreVerb{installVerb: v, command: appverb.New(v.Call, nil, apps.Words{})}
	r.command.Applets = v.applets
	r.wanted = succession.RestoreRequest{Name: v.ctx.String("name"), Snapshot: v.ctx.String("snapshot"), Subnet: request.Subnet, IsRehearsal: v.ctx.Bool("rehearse")}
	r.wanted.As = v.ctx.String("as")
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

func (r *restoreVerb) run(request takeover.Request) (err error) {
	var isNew bool
	r.node, isNew, err = r.takeOver(r.installationFor(request))
	if err != nil {
		return err
	}
	settings, err := r.readSettings(r.node)
	if err != nil {
		return err
	}
	ownContext, err := r.readServer(settings)
	if err != nil {
		return err
	}
	if err := r.server.Check(r.wanted); err != nil {
		return err
	}
	question := "Make it " + r.role() + "?"
	if r.server.IsMember {
		r.say(r.target.Host + " has begun this recovery, which now goes on")
		question = "Go on?"
	}
	if r.procedure == nil {
		if err := r.examine(r.node, ownContext); err != nil {
			return err
		}
	}
	if r.ctx.Bool("dry-run") {
		return takeover.ErrDryRun
	}
	if !isNew {
		if err := r.confirm(question); err != nil {
			return err
		}
	}
	return r.recover(settings)
}

func (r *restoreVerb) installationFor(request takeover.Request) takeover.Installation {
	i := r.installation(request)
	i.Backups = r.destination.Repository
	i.Examine = func(old takeover.Login) (string, []string, error) {
		if err := r.examine(old, ""); err != nil {
			return "", nil, err
		}
		return r.name, r.saved.OwnRepositories(), nil
	}
	i.Role = func(string) (string, error) { return r.role(), nil }
	i.Command = "nodectl install --restore " + apps.PublicDestination(r.destination) + ", with the same options" // which may have credentials
	return i
}

func (r *restoreVerb) role() string {
	if r.wanted.IsRehearsal {
		return "a rehearsal of the recovery from " + apps.PublicDestination(r.destination)
	}
	return "the first node of the cluster that is recovered from " + apps.PublicDestination(r.destination)
}

// readServer returns a context that leads to the server's cluster, or "". A node without a journal may have ended its recovery,
// or have joined a recovered cluster, whose store then knows.
func (r *restoreVerb) readServer(settings map[string]string) (context string, err error) {
	r.server = succession.Server{IsMember: settings["member"] != "", HasRehearsed: settings["rehearsed"] != ""}
	if !r.server.IsMember || settings["state"] == "" {
		return "", nil
	}
	if err := json.Unmarshal([]byte(settings["state"]), &r.state); err != nil {
		return "", fmt.Errorf("cannot read which cluster it is in: %w", err)
	}
	var journal succession.CommandJournal
	_ = json.Unmarshal([]byte(settings["restore"]), &journal) // most nodes have none
	r.server.Node, r.server.Journal = r.state.Node, journal.OfCluster(fingerprints(r.state.Trust.CAs))
	store, err := contexts.UserStore()
	if err != nil {
		return "", err
	}
	context = preferredContext(store, r.state.Trust.CAs, r.state.Node.Name)
	if r.server.Journal.Snapshot != "" || context == "" {
		return context, nil
	}
	err = r.withClient(context, func(client *apps.Client) (err error) {
		r.server.Journal, err = client.RecoveryJournal(r.ctx.Context)
		return err
	})
	return context, err
}

func preferredContext(store contexts.Store, cas, node string) string {
	current, _ := store.Current() // any other will do
	return succession.PreferredContext(store.Trusting(cas), current, node)
}

func fingerprints(cas string) (all []string) {
	return lists.Map(pki.Certificates(cas), pki.Fingerprint)
}

// examine reads the destination from the server, and shows what would come back. ownContext is that of readServer.
func (r *restoreVerb) examine(server takeover.Login, ownContext string) error {
	architecture, err := server.Architecture()
	if err != nil {
		return err
	}
	r.saved, err = r.readDestination(server)
	if err != nil {
		return err
	}
	store, err := contexts.UserStore()
	if err != nil {
		return err
	}
	r.name = r.server.Name(r.wanted, r.saved.Cluster, r.nodeName(server.Hostname))
	r.context, err = r.chooseContext(store, ownContext)
	if err != nil {
		return err
	}
	answering, err := r.findPredecessors(server, store)
	if err != nil {
		return err
	}
	options := apps.RecoveryOptions{
		Node: r.name, As: r.wanted.As, Architecture: architecture.Go(), IsRehearsal: r.wanted.IsRehearsal, HasFounded: r.server.Journal.CA != "",
		EmptyVolumes: repeated.Of(r.ctx, "empty-volumes"), DataFrom: repeated.Of(r.ctx, "data-from"),
	}
	withoutDisks := repeated.Of(r.ctx, "without-disk")
	if ownContext == "" {
		r.procedure, err = apps.PlanRestore(r.saved, options, answering, withoutDisks...)
	} else {
		err = r.withClient(ownContext, func(client *apps.Client) (err error) {
			r.procedure, err = client.PlanRestore(r.ctx.Context, r.saved, options, answering, withoutDisks...)
			return err
		})
	}
	if err != nil {
		return err
	}
	if err := r.showPlan(); err != nil {
		return err
	}
	return r.procedure.Plan.Refusal
}

// readDestination goes on with the saved cluster of the journal, although the new cluster has saved itself since.
func (r *restoreVerb) readDestination(server takeover.Login) (*apps.SavedCluster, error) {
	r.say("reading " + apps.PublicDestination(r.destination) + " from " + r.target.Host)
	session, err := remoterestic.Open(server.HelperCommand(r.ctx.Context, r.target, remoterestic.Verb))
	if err != nil {
		return nil, err
	}
	defer session.Close()
	return apps.ReadDestination(r.ctx.Context, session.Run, r.destination, cmp.Or(r.server.Journal.Snapshot, r.wanted.Snapshot), r.Err)
}

func (r *restoreVerb) chooseContext(store contexts.Store, ownContext string) (string, error) {
	if err := contexts.CheckName(r.name); err != nil {
		return "", fmt.Errorf("its host name does not suit a node, so pass --name: %w", err)
	}
	name, isNew := r.wanted.ContextName(r.name, ownContext, preferredContext(store, r.saved.Cluster.CAs+r.saved.Latest.CAs, r.name))
	old, err := store.Get(name)
	if isNew && err == nil && !slices.Equal(old.Addresses, []string{r.address(takeover.NodeUser)}) {
		return "", fmt.Errorf("the context %s exists, and is not of the saved cluster; pass another --name, or run 'nodectl context remove %s'", old, name)
	}
	return name, contexts.CheckName(name)
}

// formerOf returns the ways to the nodes of some saved clusters, and their names.
func formerOf(clusters []savedcluster.Cluster) (f takeover.Former, names map[netip.Addr]string) {
	names = map[netip.Addr]string{}
	for _, c := range clusters {
		f.CAs += c.CAs
		for _, n := range c.Nodes {
			names[n.Address] = n.Name
			f.HostKeys = append(f.HostKeys, n.SSH.HostKeys...)
			for _, port := range n.SSH.Ports {
				f.SSHPorts = append(f.SSHPorts, netip.AddrPortFrom(n.Address, port))
			}
		}
	}
	for address := range names {
		f.Ports = append(f.Ports, netip.AddrPortFrom(address, layout.JoinPort), netip.AddrPortFrom(address, layout.InspectPort))
	}
	return f, names
}

// findPredecessors returns the places at which an old cluster responds. It also asks at the addresses of contexts, because
// the saved ones may be those of a private network.
func (r *restoreVerb) findPredecessors(server takeover.Login, store contexts.Store) (places []string, err error) {
	clusters := r.server.Predecessors(r.wanted, r.saved.Cluster, r.saved.Latest)
	if len(clusters) == 0 {
		return nil, nil
	}
	former, names := formerOf(clusters)
	ctx, cancel := context.WithCancel(r.ctx.Context)
	var probe sync.WaitGroup
	defer probe.Wait()
	defer cancel()
	var ofContexts []string
	probe.Go(func() { // at the same time, because both wait for a silent server
		for _, name := range store.Trusting(former.CAs) {
			known, _ := store.Get(name) // a damaged one has no addresses
			ofContexts = append(ofContexts, known.Answering(ctx)...)
		}
	})
	addresses, err := former.Answering(ctx, server)
	for _, address := range addresses {
		places = append(places, fmt.Sprintf("%s (%s)", names[address], address))
	}
	if err != nil || len(places) > 0 {
		return places, err
	}
	probe.Wait()
	return ofContexts, nil
}

func (r *restoreVerb) showPlan() error {
	r.say("restores " + r.saved.Describe())
	if others := r.saved.Alternatives(); others != "" && r.ctx.Bool("dry-run") {
		r.say(others)
	}
	r.say("")
	rows := r.procedure.Recovery.Rows(time.Now())
	if err := ctl.PrintRows(r.Out, r.ctx, rows, rows); err != nil {
		return err
	}
	r.say("")
	for _, note := range slices.Concat(r.procedure.Recovery.Notes(), r.procedure.Plan.Notes) {
		r.say(note)
	}
	return nil
}
