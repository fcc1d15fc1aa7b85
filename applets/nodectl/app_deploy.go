package nodectl

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/term"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/fanout"
	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cluster/apps"
	"github.com/corebox-os/corebox/pkg/cluster/group"
)

func yesFlag() ucli.Flag {
	return &ucli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "do not ask; a script needs it for a step that takes something away or cannot be undone"}
}

// changeEnvFileFlag is apart from --yes, which every scripted deploy with a migration has.
func changeEnvFileFlag() ucli.Flag {
	return &ucli.BoolFlag{Name: "change-env-file", Usage: "accept another x-corebox.env-file than at the last deploy"}
}

// agree asks on a terminal. Elsewhere it refuses what has a risk, which completes the sentence "this ...".
func (a *appVerbs) agree(ctx *ucli.Context, risk string) error {
	switch {
	case ctx.Bool("yes"):
		return nil
	case term.IsTerminal(int(os.Stdin.Fd())):
	case risk == "":
		return nil
	default:
		return fmt.Errorf("nothing was changed, because this %s; if that is what you want, add --yes", risk)
	}
	_ = a.Out.Flush()                            // for the order of the lines
	_, _ = fmt.Fprint(a.Err, "Continue? [y/N] ") // without it nobody agrees
	answer, _ := bufio.NewReader(a.In).ReadString('\n')
	if !slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(answer))) {
		return errors.New("nothing was changed")
	}
	return nil
}

func (a *appVerbs) fromProject(ctx *ucli.Context, c *group.Catalog) (group.Draft, error) {
	if len(a.project.Files) == 0 {
		return group.Draft{}, cli.Usagef("there is no compose.yaml here or above; go to the project's directory, or give -f FILE")
	}
	s := a.projectSource(ctx)
	s.Pull, s.SparesData = ctx.Bool("pull"), !ctx.Bool("pull")
	d, err := c.ReadApplication(ctx.Context, ctx.Args().First(), s, ctx.String("node"))
	if err != nil || ctx.Bool("change-env-file") || ctx.Command.Name == "snapshots" { // which changes nothing
		return d, err
	}
	return d, c.CheckEnvFile(ctx.Context, d)
}

func fromHistory(ctx *ucli.Context, c *group.Catalog) (group.Draft, error) {
	if err := cmp.Or(ctl.WantOperands(ctx, 1, 2), requireApplication(c, ctx.Args().First())); err != nil {
		return group.Draft{}, err
	}
	if ctx.NArg() == 2 && (ctx.IsSet("to") || ctx.Set("to", ctx.Args().Get(1)) != nil) {
		return group.Draft{}, cli.Usagef("name one revision by its number; 'appctl history' lists them")
	}
	d, err := earlierDraft(ctx, c)
	if err != nil {
		return d, err
	}
	return c.KeepNode(ctx.Context, d)
}

func earlierDraft(ctx *ucli.Context, c *group.Catalog) (group.Draft, error) {
	if ctx.IsSet("to") {
		return rollBack(ctx, c)
	}
	return c.Undeploy(ctx.Context, ctx.Args().First())
}

// propose shows the plan of a revision, asks, and rolls it out.
func (a *appVerbs) propose(from drafter) ucli.ActionFunc {
	return func(ctx *ucli.Context) error {
		return ctl.WithStore(ctx, func(store *clientv3.Client) error { return ctl.ExplainStore(ctx, a.deploy(ctx, store, from)) })
	}
}

func (a *appVerbs) deploy(ctx *ucli.Context, store *clientv3.Client, from drafter) error {
	c, d, err := a.draft(ctx, store, from)
	if err != nil {
		return err
	}
	risk, err := a.present(ctx, store, c, d)
	if err == nil && ctx.Bool("dry-run") {
		err = a.foreseeProxy(ctx, store, c, d)
	}
	switch {
	case err != nil:
		return err
	case ctx.Bool("dry-run") && c.InEffect(d.Group).Digest == "":
		return a.backUpBefore(ctx, store, c, d) // with no service to back up, it only says what the deploy would
	case ctx.Bool("dry-run"):
		return nil
	}
	if err := a.agree(ctx, risk); err != nil {
		return err
	}
	dropped, err := c.DroppedNames(ctx.Context, d)
	if err != nil {
		return err
	}
	began := time.Now()
	if err := a.carryOut(ctx, store, c, d); err != nil || d.Text == nil {
		return err
	}
	if err := a.awaitServing(ctx, store, d, nil, began); err != nil {
		return err
	}
	err = a.sayAddresses(ctx, store, d.Group)
	if err != nil && len(dropped) > 0 {
		return fmt.Errorf("%w; 'appctl rollback -p %s' brings %s back", err, d.Group, ctl.SomeNames(dropped))
	}
	return err
}

// present prints a plan, and returns why a script has to agree to it, or "".
func (a *appVerbs) present(ctx *ucli.Context, store *clientv3.Client, c *group.Catalog, d group.Draft) (risk string, err error) {
	p, err := c.Plan(ctx.Context, d)
	if err != nil {
		return "", err
	}
	a.say("application: %s", strings.TrimSuffix(d.Group+"; "+d.Note, "; "))
	if err := a.printServices(ctx, p); err != nil {
		return "", err
	}
	if err := a.presentProxy(ctx, c, d, p); err != nil {
		return "", err
	}
	dropping, err := a.presentDropped(ctx, c, d)
	if err != nil {
		return "", err
	}
	var removed, stopped, emptied []string
	isIrreversible := false
	for _, s := range p.Services {
		if len(s.Data) > 0 {
			a.say("data of %s: %s", s.Name, strings.Join(s.Data, ", "))
		}
		if slices.Contains(s.Changes, "removed") {
			removed = append(removed, s.Name)
		}
		for _, variable := range s.Emptied {
			a.warnf("the variable %s of service %s becomes empty; check the env file", variable, s.Name)
			emptied = append(emptied, variable)
		}
		if slices.Contains(s.Changes, "stopped") {
			stopped = append(stopped, s.Name)
		}
		// A node that is down, or has an earlier release, shows no steps.
		isIrreversible = isIrreversible || slices.Contains(s.Changes, "runs") || len(s.Data) > 0 && slices.Contains(s.Changes, "image")
	}
	former := c.DataBeforeRemoval(ctx.Context, d.Group)
	lines, err := a.askForPlans(ctx.Context, c, d)
	if err != nil {
		return "", err
	}
	err = a.printLines(d.Group, lines, func(s serviceStep) bool {
		isIrreversible = isIrreversible || s.Irreversible != ""
		for _, data := range s.Data {
			hadBackups, existed := former[data.Name]
			switch {
			case !existed, data.Written:
				continue
			case hadBackups:
				a.warnf("%s has no data from before; to get that from a backup, run 'appctl restore -p %s' instead", data.Name, d.Group)
			default:
				a.warnf("%s has no data from before", data.Name)
			}
			delete(former, data.Name) // several services may have it
		}
		return s.Action != "keep"
	})
	for _, line := range lines {
		if d.Text != nil && line.Step.lacksData() {
			a.transfers(ctx, store, c).OfferRestore(ctx.Context, d, line.Service, line.Node)
		}
	}
	if isIrreversible {
		a.warnOfUnsaved(ctx, c)
	}
	switch {
	case len(removed) > 0:
		risk = "removes " + strings.Join(removed, ", ") + " from " + d.Group
	case dropping != "":
		risk = dropping
	case len(stopped) > 0:
		risk = "stops " + strings.Join(stopped, ", ")
	case len(emptied) > 0:
		risk = "empties the variable " + emptied[0]
	case isIrreversible:
		risk = "cannot be undone"
	}
	return risk, err
}

// carryOut stores a draft, and follows its rollout service by service.
func (a *appVerbs) carryOut(ctx *ucli.Context, store *clientv3.Client, c *group.Catalog, d group.Draft) error {
	g, stop := a.withProgress(ctx.Context, store, c, d.Group)
	defer stop()
	interruptible := *ctx
	var release context.CancelFunc
	interruptible.Context, release = signal.NotifyContext(ctx.Context, os.Interrupt)
	defer release()
	context.AfterFunc(interruptible.Context, release) // so that a second interrupt ends the command at once
	err := g.commit(&interruptible, store, c, d)
	if interruptible.Err() != nil {
		return errors.New("interrupted; a revision that was stored is still rolled out, and 'appctl status' shows how it ends")
	}
	return err
}

// withProgress lets appctl say what the services do, until stop is called. Only the returned verbs may print meanwhile.
func (g groupVerbs) withProgress(ctx context.Context, store *clientv3.Client, c *group.Catalog, name string) (_ groupVerbs, stop func()) {
	if g.app == nil {
		return g, func() {}
	}
	g.printing = new(sync.Mutex)
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		(&apps.Reader{Store: store, Access: c.Access, Nodes: fanout.Nodes{Access: c.Access}}).Follow(ctx, name, func(line string) { g.say("  %s", line) })
	})
	return g, func() {
		cancel()
		watcher.Wait()
	}
}

// awaitServing judges services that a rollout has left alone, or only started. One that has started since began gets the rollout's timeout.
func (a *appVerbs) awaitServing(ctx *ucli.Context, store *clientv3.Client, d group.Draft, services []string, began time.Time) error {
	const patience = 15 * time.Second // for a node to report a recovery
	announce := sync.OnceFunc(func() { a.say("%s: waiting until its services work", d.Group) })
	for since := time.Now(); ; time.Sleep(time.Second) {
		found, err := readApplications(ctx, store, d.Group, apps.Brief)
		if err != nil || len(found) == 0 {
			return err
		}
		isNew, err := found[0].CheckServing(services, time.Since(began))
		if err == nil {
			return nil
		}
		mayBeStarting := isNew && time.Since(since) < d.Timeout
		if !mayBeStarting && time.Since(since) > patience {
			return errors.New(ctl.OneLine(d.Group + ": " + err.Error()))
		}
		announce()
	}
}

// sayAddresses ends a deploy.
func (a *appVerbs) sayAddresses(ctx *ucli.Context, store *clientv3.Client, name string) error {
	if _, err := awaitCertificates(ctx, store, name); err != nil {
		return err
	}
	app, err := readApplication(ctx, store, name, apps.Brief)
	for _, c := range app.Certificates {
		if !c.Valid {
			return errors.New(ctl.OneLine(fmt.Sprintf("%s is deployed, but cannot be reached at %s", name, c)))
		}
		if c.Problem != "" {
			a.warnf("%s", c)
		}
	}
	for _, s := range app.Services {
		for _, address := range s.URLs {
			a.say("%s: %s", s.Name, address)
		}
	}
	return err
}

// adjust rolls out a revision that the verb itself describes, so it asks only before it stops the proxy.
func (a *appVerbs) adjust(from drafter) ucli.ActionFunc {
	return a.withCatalog(func(ctx *ucli.Context, store *clientv3.Client, c *group.Catalog) error {
		d, err := from(ctx, c)
		if err != nil {
			return err
		}
		if err := a.foresee(ctx.Context, c, d); err != nil {
			return err
		}
		risk, err := a.presentDropped(ctx, c, d)
		if risk != "" {
			err = a.agree(ctx, risk)
		}
		if err != nil {
			return err
		}
		began := time.Now()
		if err := a.carryOut(ctx, store, c, d); err != nil || ctx.Command.Name != "start" {
			return err
		}
		return a.awaitServing(ctx, store, d, ctx.Args().Tail(), began)
	})
}

func stopping(ctx *ucli.Context, c *group.Catalog) (group.Draft, error) {
	return c.Stopping(ctx.Context, ctx.Args().First(), ctx.Args().Tail())
}

func starting(ctx *ucli.Context, c *group.Catalog) (group.Draft, error) {
	return c.Starting(ctx.Context, ctx.Args().First(), ctx.Args().Tail())
}

func scaling(ctx *ucli.Context, c *group.Catalog) (group.Draft, error) {
	const maxReplicas = 100
	if err := ctl.WantOperands(ctx, 2, ctx.NArg()); err != nil {
		return group.Draft{}, err
	}
	replicas := map[string]int{}
	for _, operand := range ctx.Args().Tail() {
		name, digits, _ := strings.Cut(operand, "=")
		number, err := strconv.Atoi(digits)
		if _, isRepeated := replicas[name]; err != nil || isRepeated || number < 0 || number > maxReplicas {
			return group.Draft{}, cli.Usagef("cannot use %q: give each service once, as SERVICE=NUMBER with 0 to %d", operand, maxReplicas)
		}
		replicas[name] = number
	}
	return c.Scaling(ctx.Context, ctx.Args().First(), replicas)
}

// restart goes in the order of the dependencies. It never runs a migration or a job.
func (a *appVerbs) restart(ctx *ucli.Context, store *clientv3.Client, _ *group.Catalog) error {
	name, chosen := ctx.Args().First(), ctx.Args().Tail()
	app, err := readApplication(ctx, store, name, apps.Brief)
	if err != nil {
		return err
	}
	services, err := app.Select(chosen)
	if err != nil {
		return err
	}
	due := slices.DeleteFunc(slices.Clone(services), apps.Service.IsIdle)
	if len(due) == 0 || len(chosen) > 0 && len(due) < len(services) {
		return errors.New("only a service that keeps running can be restarted; 'appctl start' starts a stopped one, and 'appctl run' runs one once")
	}
	for _, s := range due {
		if err := (inspectVerbs{a.Call}).restart(ctl.OnNodes(ctl.WithOperands(ctx, name+"/"+s.Name), s.Nodes)); err != nil {
			return err
		}
	}
	return nil
}

func (a *appVerbs) remove(ctx *ucli.Context, store *clientv3.Client, c *group.Catalog) error {
	name := ctx.Args().First()
	d, err := c.Deletion(name)
	if err != nil {
		return err
	}
	if _, err := a.present(ctx, store, c, d); err != nil {
		return err
	}
	if err := a.agree(ctx, "removes the application "+name); err != nil {
		return err
	}
	before, _ := readApplication(ctx, store, name, apps.Sized) // the plan has named the data too
	if err := a.carryOut(ctx, store, c, d); err != nil {
		return err
	}
	for _, data := range before.Data {
		a.say("%s keeps %s (%s)", data.Node, data.Name, data.Size())
	}
	a.say("no data was deleted; 'appctl rollback -p %s' brings the application back, and 'appctl leftovers -p %[1]s --delete' deletes its data", name)
	return nil
}
