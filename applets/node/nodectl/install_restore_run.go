package nodectl

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/cluster/contexts"
)

// This file is `nodectl install --restore` after its question. Each step can be repeated.

func (r *restoreVerb) recover(settings map[string]string) error {
	timeout := r.ctx.Duration("timeout")
	if r.server.IsMember { // an application that has failed may be the reason for this run
		timeout = 0
	} else {
		r.say("waiting until the node is healthy")
	}
	isCopying, unhealthy := r.node.AwaitHealth(r.ctx.Context, timeout)
	if r.wanted.IsRehearsal {
		r.command.Words.Context = r.context
	}
	err := r.procedure.Run(r.ctx.Context, r)
	if errors.Is(err, appverb.ErrInterrupted) {
		return err
	}
	if err != nil && !errors.Is(err, succession.ErrIncomplete) {
		return fmt.Errorf("%w; repeat this command to go on", err)
	}
	r.say("")
	r.explainNode(r.node, settings, isCopying)
	r.explainRest()
	if err != nil {
		return err
	}
	if unhealthy != nil && !r.server.IsMember {
		return fmt.Errorf("the node is not healthy: %w", unhealthy)
	}
	_, err = r.node.AsRoot(r.ctx.Context, nil, "rm", "-f", succession.JournalFile) // the store has all that it says
	return err
}

// Connect is for apps.Procedure.
func (r *restoreVerb) Connect(ctx context.Context, use func(context.Context, *apps.Client) error) error {
	return r.withClient(r.context, interruptibly(ctx, use))
}

// Take is for apps.Procedure.
func (r *restoreVerb) Take(_ *apps.Procedure, step succession.Step) error {
	switch step.Action {
	case succession.StartCluster:
		return r.startCluster()
	case succession.TakeContext:
		return r.takeContext()
	}
	return fmt.Errorf("cannot take a step of the unknown kind %d", step.Action)
}

func (r *restoreVerb) startCluster() error {
	var journal succession.CommandJournal
	journal.Snapshot, journal.IsRehearsal, journal.As = r.saved.Snapshot.ID, r.wanted.IsRehearsal, r.wanted.As
	if !r.server.IsMember {
		if err := r.writeJournal(journal); err != nil {
			return err
		}
		r.say("starting a cluster on it, as " + r.name)
		if _, err := r.node.AsRoot(r.ctx.Context, nil, append([]string{"nodectl", "init"}, r.memberOptions(r.name)...)...); err != nil {
			return err
		}
	}
	settings, err := r.readSettings(r.node)
	if err != nil {
		return err
	}
	if err := json.Unmarshal([]byte(settings["state"]), &r.state); err != nil {
		return fmt.Errorf("cannot read which cluster it is in: %w", err)
	}
	journal.CA = cmp.Or(fingerprints(r.state.Trust.CAs)...)
	return r.writeJournal(journal)
}

func (r *restoreVerb) writeJournal(journal succession.CommandJournal) error {
	text, _ := json.Marshal(journal) // no field can fail
	const script = `cat >"$0.new" && [ -s "$0.new" ] && sync && mv "$0.new" "$0" && sync`
	_, err := r.node.AsRoot(r.ctx.Context, bytes.NewReader(text), "sh", "-c", script, succession.JournalFile)
	return err
}

func (r *restoreVerb) takeContext() error {
	store, err := contexts.UserStore()
	if err != nil {
		return err
	}
	if !slices.Contains(store.Trusting(r.state.Trust.CAs), r.context) {
		request := contexts.Request{Name: r.context, Addresses: []string{r.address(r.node.User)}, Replace: true, Prepare: r.begin}
		if _, err := store.Add(r.ctx.Context, request); err != nil {
			return err
		}
	}
	if r.wanted.IsRehearsal {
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

// begin records the debts before a context leads to the new cluster, so that no deploy gets there first.
func (r *restoreVerb) begin(draft contexts.Context) error {
	before, credentials := r.ctx.Context, r.ctx.String("credentials")
	defer func() { // the draft's directory is about to be renamed
		r.ctx.Context = before
		_ = r.ctx.Set("credentials", credentials) // as below
	}()
	if err := r.ctx.Set("credentials", draft.Dir); err != nil { // or a workstation that is a node would ask its own store
		return err
	}
	return ctl.OnContext(r.Call, r.ctx, draft, false, func(ctx *ucli.Context) error {
		return r.command.WithClient(ctx, interruptibly(ctx.Context, r.procedure.Begin))
	})
}

func (r *restoreVerb) withClient(name string, use func(*apps.Client) error) error {
	if err := r.ctx.Set("credentials", ""); err != nil { // which has the directory of the context that was selected before
		return err
	}
	return ctl.OnCluster(r.Call, r.ctx, name, false, func(ctx *ucli.Context) error { return r.command.WithClient(ctx, use) })
}

// explainRest says what has become of each group, and what only the owner can do. What is most urgent comes last.
func (r *restoreVerb) explainRest() {
	p, login, address := r.procedure, r.address(r.node.User), r.state.Node.Address
	if !r.wanted.IsRehearsal {
		r.say("keep the old servers off, because they would run the same applications and jobs again")
		r.say("other people and CI need new credentials; with a login on the node, they run: nodectl context add --replace " + r.context + " " + login)
	}
	r.say("")
	for _, line := range slices.Concat(p.Recovery.Omissions(), p.Report.Lines(r.command.Words)) {
		r.say(line)
	}
	domains := p.Plan.Domains
	if !r.wanted.IsRehearsal && len(domains) > 0 {
		target := address.String()
		if address.IsPrivate() {
			target += ", or the public address that leads there"
		}
		r.say("point the DNS records of " + strings.Join(domains, ", ") + " at " + target + "; 'appctl status -p NAME' then checks a site")
	}
	if !r.wanted.IsRehearsal {
		return
	}
	r.say("this is a rehearsal, and your current context has stayed as it was")
	r.say("to look at the result: appctl ls --context " + r.context)
	if len(domains) > 0 {
		r.say(fmt.Sprintf("to see a site: curl --insecure --resolve %s:443:%s https://%[1]s", domains[0], address))
	}
	r.say(fmt.Sprintf("to end it, and erase its copy of your data: ssh -t %s sudo nodectl reset; nodectl context remove %s", login, r.context))
}
