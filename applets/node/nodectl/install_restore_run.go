package nodectl

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/contexts"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/node/nodectl/internal/takeover"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
)

// This file is `nodectl install --restore` after its question. Each step can be repeated.

// restoreFile has a restoreMark from before the command starts a cluster on a node until all is back.
const restoreFile = "/var/lib/corebox/install-restore"

// A restoreMark lets a repeated command go on with the same saved cluster, although the new one has saved itself since.
type restoreMark struct {
	Snapshot    string `json:"snapshot"`
	IsRehearsal bool   `json:"rehearsal,omitempty"`
	// CA is the fingerprint of the new cluster's, once that exists. A node may leave it, and start another.
	CA string `json:"ca,omitempty"`

	node    string // the name of a member
	context string // that leads to its cluster, or ""
}

// checkBegun returns the zero value for a node in no cluster. It refuses a member, unless this command has made it one.
func (r *restoreVerb) checkBegun(settings map[string]string) (mark restoreMark, err error) {
	const afresh = "to erase it, run 'sudo nodectl reset' on it"
	if settings["member"] == "" && settings["rehearsed"] != "" && !r.isRehearsal() {
		return mark, errors.New("it has rehearsed a recovery, so its applications would reach nothing and get no backups; " + afresh)
	}
	if settings["member"] == "" {
		return mark, nil
	}
	if settings["state"] == "" {
		return mark, errors.New("its /etc/corebox/cluster.conf names a cluster; remove that file, and repeat this command")
	}
	var state local.State
	if err := json.Unmarshal([]byte(settings["state"]), &state); err != nil {
		return mark, fmt.Errorf("cannot read which cluster it is in: %w", err)
	}
	_ = json.Unmarshal([]byte(settings["restore"]), &mark) // most nodes have none
	mark, err = r.completeMark(mark, state)
	if err != nil {
		return mark, err
	}
	subnet, _ := parseSubnet(r.ctx.String("subnet")) // checkOptions has read it
	switch {
	case mark.Snapshot == "":
		return mark, fmt.Errorf("it is already the node %s of a cluster, and a recovery needs a server that is in none; %s", mark.node, afresh)
	case mark.IsRehearsal && !r.isRehearsal():
		return mark, errors.New("it has begun a rehearsal, which cannot become the real recovery; add --rehearse or, " + afresh)
	case !mark.IsRehearsal && r.isRehearsal():
		return mark, errors.New("it has begun the real recovery; leave --rehearse out or, " + afresh)
	case !strings.HasPrefix(mark.Snapshot, r.ctx.String("snapshot")):
		return mark, fmt.Errorf("it has begun the recovery from the snapshot %.8s; leave --snapshot out or, %s", mark.Snapshot, afresh)
	case r.ctx.IsSet("name") && r.ctx.String("name") != mark.node:
		return mark, fmt.Errorf("it has begun the recovery as %s, and --name does not rename it", mark.node)
	case subnet.IsValid() && !subnet.Contains(state.Node.Address):
		return mark, fmt.Errorf("it has begun the recovery, and --subnet does not change its address %s", state.Node.Address)
	}
	r.say(r.target.Host + " has begun this recovery, which now goes on")
	return mark, nil
}

// completeMark drops the mark of another cluster. A node without one may have ended its recovery, or have joined a
// recovered cluster, whose store then knows.
func (r *restoreVerb) completeMark(mark restoreMark, state local.State) (restoreMark, error) {
	if mark.CA != "" && !slices.Contains(fingerprints(state.Trust.CAs), mark.CA) {
		mark = restoreMark{}
	}
	store, err := contexts.UserStore()
	if err != nil {
		return mark, err
	}
	mark.node, mark.context = state.Node.Name, preferredContext(store, state.Trust.CAs, state.Node.Name)
	if mark.Snapshot != "" || mark.context == "" {
		return mark, nil
	}
	err = r.withClient(mark.context, func(client *apps.Client) (err error) {
		mark.Snapshot, mark.IsRehearsal, err = client.RecoveredFrom(r.ctx.Context)
		return err
	})
	return mark, err
}

// preferredContext returns one of the contexts of the cluster that has some CAs, or "".
func preferredContext(store contexts.Store, cas, node string) string {
	known := store.Trusting(cas)
	current, _ := store.Current() // any other will do
	for _, name := range []string{current, node} {
		if slices.Contains(known, name) {
			return name
		}
	}
	return cmp.Or(known...)
}

func fingerprints(cas string) (all []string) {
	for _, ca := range pki.Certificates(cas) {
		all = append(all, pki.Fingerprint(ca))
	}
	return all
}

// chooseContext prefers the name of a context of the lost cluster, which projects and scripts may have.
func (r *restoreVerb) chooseContext(recovery *apps.SavedCluster, begun restoreMark) (string, error) {
	store, err := contexts.UserStore()
	if err != nil {
		return "", err
	}
	if err := contexts.CheckName(r.name); err != nil {
		return "", fmt.Errorf("its host name does not suit a node, so pass --name: %w", err)
	}
	name, known := r.name+"-rehearsal", begun.context
	if !r.isRehearsal() {
		name, known = r.name, cmp.Or(known, preferredContext(store, recovery.Cluster.CAs+recovery.Latest.CAs, r.name))
	}
	if known != "" {
		return known, nil
	}
	if old, err := store.Get(name); err == nil && !slices.Equal(old.Addresses, []string{r.address(takeover.NodeUser)}) {
		return "", fmt.Errorf("the context %s exists, and is not of the saved cluster; pass another --name, or run 'nodectl context remove %s'", old, name)
	}
	return name, contexts.CheckName(name)
}

func (r *restoreVerb) bringBack(node takeover.Login, begun restoreMark) error {
	r.say("waiting until the node is healthy")
	timeout := r.ctx.Duration("timeout")
	if begun.node != "" { // an application that has failed may be the reason for this run
		timeout = 0
	}
	isCopying, unhealthy := node.AwaitHealth(r.ctx.Context, timeout)
	const repeatable = "%w; repeat this command to go on"
	settings, state, err := r.startRecovery(node, begun)
	if err != nil {
		return fmt.Errorf(repeatable, err)
	}
	if err := r.takeContext(node, state); err != nil {
		return fmt.Errorf(repeatable, err)
	}
	report, err := r.recover()
	r.say("")
	for _, line := range append(report.Lines(), r.plan.Omissions()...) {
		r.say(line)
	}
	if err != nil {
		return fmt.Errorf(repeatable, err)
	}
	r.explainNode(node, settings, isCopying)
	r.explainRest(node, state)
	if err := report.Err(); err != nil {
		return err
	}
	if unhealthy != nil && begun.node == "" {
		return fmt.Errorf("the node is not healthy: %w", unhealthy)
	}
	_, err = node.AsRoot(r.ctx.Context, nil, "rm", "-f", restoreFile) // the store now has all that it says
	return err
}

// startRecovery returns the settings and the state of the node as a member.
func (r *restoreVerb) startRecovery(node takeover.Login, mark restoreMark) (settings map[string]string, state local.State, err error) {
	writeMark := func() error {
		text, _ := json.Marshal(mark) // no field can fail
		const script = `cat >"$0.new" && [ -s "$0.new" ] && sync && mv "$0.new" "$0" && sync`
		_, err := node.AsRoot(r.ctx.Context, bytes.NewReader(text), "sh", "-c", script, restoreFile)
		return err
	}
	if mark.node == "" {
		mark = restoreMark{Snapshot: r.recovery.Snapshot.ID, IsRehearsal: r.isRehearsal()}
		if err := writeMark(); err != nil {
			return nil, state, err
		}
		r.say("starting a cluster on it, as " + r.name)
		if _, err := node.AsRoot(r.ctx.Context, nil, append([]string{"nodectl", "init"}, r.memberOptions(r.name)...)...); err != nil {
			return nil, state, err
		}
	}
	settings, err = r.readSettings(node)
	if err != nil {
		return nil, state, err
	}
	if err := json.Unmarshal([]byte(settings["state"]), &state); err != nil {
		return nil, state, fmt.Errorf("cannot read which cluster it is in: %w", err)
	}
	mark.CA = cmp.Or(fingerprints(state.Trust.CAs)...)
	return settings, state, writeMark()
}

func (r *restoreVerb) takeContext(node takeover.Login, state local.State) error {
	store, err := contexts.UserStore()
	if err != nil {
		return err
	}
	if !slices.Contains(store.Trusting(state.Trust.CAs), r.context) {
		request := contexts.Request{Name: r.context, Addresses: []string{r.address(node.User)}, Replace: true}
		if _, err := store.Add(r.ctx.Context, request); err != nil {
			return err
		}
	}
	if r.isRehearsal() {
		return nil
	}
	if err := store.Use(r.context); err != nil {
		return err
	}
	clusterVerbs{r.Call}.warnOfOverrides()
	r.say("the current context is now " + r.context + ", and leads to the new cluster")
	renewTimer(r.Call, r.ctx, r.context)
	return nil
}

func (r *restoreVerb) withClient(name string, use func(*apps.Client) error) error {
	if err := r.ctx.Set("credentials", ""); err != nil { // which has the directory of the context that was selected before
		return err
	}
	return ctl.OnCluster(r.Call, r.ctx, name, false, func(ctx *ucli.Context) error { return r.command.WithClient(ctx, use) })
}

func (r *restoreVerb) recover() (report apps.RecoveryReport, err error) {
	if r.isRehearsal() {
		r.command.Words.Context = r.context
	}
	interruptible, release := signal.NotifyContext(r.ctx.Context, os.Interrupt, syscall.SIGTERM)
	defer release()
	context.AfterFunc(interruptible, release) // so that a second interrupt ends the command at once
	err = r.withClient(r.context, func(client *apps.Client) (err error) {
		report, err = client.Recover(interruptible, r.recovery, r.options())
		return err
	})
	if interruptible.Err() != nil {
		return report, appverb.ErrInterrupted
	}
	return report, err
}

// explainRest says what only the owner can do.
func (r *restoreVerb) explainRest(node takeover.Login, state local.State) {
	r.say("")
	domains := r.plan.Domains()
	if r.isRehearsal() {
		r.say("this is a rehearsal, and your current context has stayed as it was")
		r.say("to look at the result: appctl ls --context " + r.context)
		if len(domains) > 0 {
			r.say(fmt.Sprintf("to see a site: curl --insecure --resolve %s:443:%s https://%[1]s", domains[0], state.Node.Address))
		}
		r.say(fmt.Sprintf("to end it, and erase its copy of your data: ssh -t %s sudo nodectl reset; nodectl context remove %s", r.address(node.User), r.context))
		return
	}
	r.say("what is left for you:")
	if len(domains) > 0 {
		address := state.Node.Address.String()
		if state.Node.Address.IsPrivate() {
			address += ", or the public address that leads there"
		}
		r.say("- point the DNS records of " + strings.Join(domains, ", ") + " at " + address + "; 'appctl https' then shows the certificates")
		r.say("  only then can a site be checked, so run 'appctl status -p NAME' for each application with a domain")
	}
	r.say("- when an application works, run 'appctl backup -p NAME'; the schedule passes over one that is stopped")
	r.say("- give other people, workstations and CI new credentials, because the old cluster's no longer work")
	r.say("  with a login on the node, they run: nodectl context add --replace " + r.context + " " + r.address(node.User))
	r.say("- keep the old servers off, because they would run the same applications and jobs again")
}
