package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/app/node/ingress"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/base/resident"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/join"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/wireguard"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
)

type agent struct {
	join.Host
	applets  []string
	mu       sync.Mutex
	reported local.Report
}

// Run joins the cluster of local.ConfigFile if the node is in none, and then runs the components
// until ctx ends. applets are those of a node's image, against which the configs of a followed repository are checked.
func Run(ctx context.Context, root local.Root, applets []string, log *logrus.Entry) error {
	ctx = events.With(ctx, events.Event{Role: events.Cluster})
	a := &agent{Host: join.Host{Root: root, Log: log}, applets: applets}
	defer func() { _ = os.Remove(root.Path(local.ReportFile)) }() // the unit removes it too
	if err := resident.LockCode(); err != nil {
		log.WithError(err).Debug("the code may be evicted")
	}
	if err := a.enter(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	for ctx.Err() == nil {
		s, err := a.Root.State()
		if err != nil {
			return err
		}
		if s.Expelled != "" {
			if err := a.Root.RemoveSecrets(); err != nil {
				a.Log.WithError(err).Warn("cannot remove the secrets")
			}
			if err := wireguard.NewHost(a.Root).Disconnect(); err != nil {
				a.Log.WithError(err).Warn("cannot stop the tunnel")
			}
			a.report(local.Expelled, s.Expelled)
			if _, err := a.Update(ctx, nil); err != nil {
				return err
			}
			<-ctx.Done()
		} else if a.Founding() { // no component may read the store yet
			if _, err := a.Update(ctx, nil); err != nil {
				a.report(local.Joining, err.Error())
				clock.Sleep(ctx, time.Second)
			}
		} else if err := a.serve(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// ReadConfig reads a file like local.ConfigFile.
func ReadConfig(path string) (join.Config, error) {
	return parseFile(path, join.ParseConfig)
}

func parseFile[T join.Config | nodedconf.Settings](path string, parse func(string) (T, error)) (parsed T, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return parsed, err
	}
	parsed, err = parse(string(text))
	if err != nil {
		return parsed, fmt.Errorf("%s: %w", path, err)
	}
	return parsed, nil
}

// CheckConfig validates a file named like nodedconf.File as that, and any other as local.ConfigFile.
func CheckConfig(path string) error {
	if filepath.Base(path) != filepath.Base(nodedconf.File) {
		_, err := ReadConfig(path)
		return err
	}
	_, err := parseFile(path, nodedconf.Parse)
	return err
}

// protectConfig hides the token from other users: a config's files have mode 0644 by default.
func (a *agent) protectConfig() {
	path := a.Root.Path(local.ConfigFile)
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Mode().Perm()&0o004 == 0 {
		return
	}
	log := a.Log.WithField("file", path)
	if err := os.Chmod(path, 0o600); err != nil {
		log.WithError(err).Warn("every user can read the join token")
		return
	}
	log.Warn("every user could read the join token; changed the file's mode to 0600")
}

const maxJoinDelay = 10 * time.Second

// enter returns when the node has a state, or ctx has ended.
func (a *agent) enter(ctx context.Context) error {
	for delay := time.Second / 2; ; delay = min(2*delay, maxJoinDelay) {
		a.protectConfig()
		c, err := ReadConfig(a.Root.Path(local.ConfigFile))
		s, stateErr := a.Root.State()
		switch {
		case stateErr == nil && err == nil && c.Subnet.IsValid() && c.Subnet != s.Subnet:
			_, err := a.Update(ctx, func(s *local.State) { s.Subnet = c.Subnet })
			return err
		case !errors.Is(stateErr, local.ErrAlone) || errors.Is(err, fs.ErrNotExist):
			return stateErr
		case err == nil:
			if a.reported.Phase == "" {
				a.report(local.Joining, "")
			}
			err = a.Join(ctx, c.Token, c.Options)
			if err == nil {
				continue
			}
		}
		a.report(local.Joining, err.Error())
		if !clock.Sleep(ctx, delay) {
			return nil
		}
	}
}

// serve runs a member until its address changes or it is expelled.
func (a *agent) serve(ctx context.Context, s local.State) error {
	env := &Env{
		Root: a.Root, Name: s.Node.Name, Address: s.Node.Address, Access: a.Root.Access(local.NodeFile), Log: a.Log,
		node: newCell(s.Node), session: newCell[*Session](nil), findings: newCell(map[string]finding.Finding{}),
		state: newCell(s), update: newCell(updaterState{}), absent: newCell(absence{}), applets: a.applets,
		observations: newCell(registry.Observations{Tunnel: firstTunnelReport(a.Root)}),
		secrets:      newCell(map[string]bool{}),
	}
	env.callers = newCell[[]netip.Addr](nil)
	env.turnEnds = make(chan struct{}, 1)
	env.soakStarts = make(chan struct{}, 1)
	env.outbox = events.OpenOutbox(env.Name, a.Root.Path(local.OutboxFile), a.Log)
	env.outbox.NoteBoot(a.BootID(), osVersion(a.Root))
	env.visitor = &ingress.Visitor{}
	env.serving = &ingress.OwnServices{}
	env.rereads = make(chan chan<- error)
	env.second = newCell(join.SecondAddress(s))
	if err := env.connect(); err != nil {
		return err
	}
	defer func() { _ = env.link.Close() }() // nothing uses it any more
	env.asker = newAsker(env)
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { supervise(ctx, env, component{"discovery", runDiscovery}) })
	running.Go(func() { env.link.Run(ctx) })
	running.Go(func() { a.stayLive(ctx, env) })
	running.Go(func() { a.reportPhase(ctx, env) })
	for {
		a.servePart(ctx, env)
		now, err := a.Root.State()
		if err != nil {
			return err
		}
		if ctx.Err() != nil || endsLink(s, now) || a.Founding() {
			return nil
		}
		env.node.set(now.Node)
		env.state.set(now)
		env.link.SetOwn(env.ownReplica())
	}
}

// servePart runs the components for a replica or for a watcher, until that changes. The
// lease and service discovery go on meanwhile, so the node stays up and its DNS keeps responding.
func (a *agent) servePart(ctx context.Context, lasting *Env) {
	env := *lasting
	env.topics = new(sync.Map)
	k := &keeper{agent: a, env: &env, stored: newCell[*stored](nil)}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, c := range append(components(), component{"watch", k.follow}) {
		running.Go(func() { supervise(ctx, &env, c) })
	}
	k.run(ctx)
	cancel()
	running.Wait()
	for topic := range env.topics.Range {
		lasting.Report(topic.(string), nil)
	}
	env.observe(func(o *registry.Observations) { o.Unreachable, o.Backup = nil, registry.Backup{} })
}

// An absence is why the node has no session.
type absence struct {
	store string // what the replica in use said
	peers string // what the other replicas said
}

func (a *agent) reportPhase(ctx context.Context, env *Env) {
	for {
		session, sessionChanged := env.session.get()
		why, whyChanged := env.absent.get()
		link, linkChanged := env.linked.get()
		detour := env.detour(link)
		problems, problemsChanged := env.findings.get()
		switch {
		case damage(problems) != "":
			a.report(local.Damaged, damage(problems))
		case session != nil && detour != nil:
			a.publishReport(local.Report{Phase: local.Connected, Reason: detour.Error(), Via: link.Replica.Addr()})
		case session != nil:
			a.report(local.Connected, "")
		case why.store == "":
			a.report(local.Joining, "connecting to the store")
		case why.peers == "":
			a.report(local.Partitioned, why.store)
		default:
			a.report(local.Partitioned, why.store+" ("+why.peers+")")
		}
		select {
		case <-ctx.Done():
			return
		case <-sessionChanged:
		case <-whyChanged:
		case <-problemsChanged:
		case <-linkChanged:
		}
	}
}

func (a *agent) report(phase local.Phase, reason string) {
	a.publishReport(local.Report{Phase: phase, Reason: reason})
}

// publishReport logs a change of the phase, and leaves it for nodectl.
func (a *agent) publishReport(report local.Report) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if report == a.reported {
		return
	}
	a.reported = report
	if report.Reason == "" {
		a.Log.Info(report.Phase)
	} else {
		a.Log.WithField("reason", report.Reason).Warn(report.Phase)
	}
	path := a.Root.Path(local.ReportFile)
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	if err == nil {
		err = jsonfile.Write(path, report, 0o644)
	}
	if err != nil {
		a.Log.WithError(err).Warn("cannot write the report")
	}
}
