package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/oldsite"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

// This file moves an application in from a host that is no node. The node takes the data as in a restore. Outside a
// rehearsal, the two copies never run at once: the old one is kept stopped BEFORE the revision is stored, and starts
// again only AFTER the node has removed the new copy. See docs/adr/0172-moving-in.md.

// wayBackPatience limits the way back, which an interrupt does not end.
const wayBackPatience = 10 * time.Minute

// An arrival is a move that is under way.
type arrival struct {
	*facts.OldSource
	hold *oldsite.Hold // from the stop of the old project on
}

func (j job) moveIn(ctx context.Context) error {
	under := &restore{job: j, services: j.Project.Draft.Consents.Arriving, fetch: j.copyFromOld}
	under.follow = func(stored rollout.Revision) error { return j.conclude(ctx, stored, true) }
	if err := under.carryOut(ctx); err != nil {
		return err
	}
	return j.awaitSites(ctx)
}

// awaitSites asks the containers themselves. The judge goes through the proxy, which has no certificate while a domain leads to the old host.
func (j job) awaitSites(ctx context.Context) error {
	announced := ""
	for began := time.Now(); ; {
		silent, err := j.findSilentSite(ctx)
		switch {
		case err != nil, silent == "":
			return err
		case time.Since(began) > j.Wanted.Revision.Timeout:
			return fmt.Errorf("%s; if that page is not meant to work, choose another with x-corebox.https-check", silent)
		case silent != announced:
			j.sayf("%s: waiting, because %s", j.name, silent)
			announced = silent
		}
		if !clock.Sleep(ctx, time.Second) {
			return ctx.Err()
		}
	}
}

func (j job) findSilentSite(ctx context.Context) (string, error) {
	for _, s := range j.Wanted.Services {
		if len(s.Routes) == 0 || !s.KeepsRunning() || s.Lock != nil { // the judge knows which standby is active
			continue
		}
		reply, err := j.call(ctx, j.name, s.Nodes[0], transfer.Request{Verb: transfer.Examine, Names: []string{s.Name}, MustAnswer: true})
		if err != nil {
			return "", err
		}
		if problem := reply.Failures[s.Name]; problem != "" {
			return "service " + s.Name + " " + problem, nil
		}
	}
	return "", nil
}

func (j job) copyFromOld(ctx context.Context, client *transfer.Client, sessions map[string]*transfer.Session) (err error) {
	old := j.arrival
	m := move{Runner: j.Runner, source: old.Session, mounts: old.Mounts()}
	for _, mount := range m.mounts {
		m.total += mount.Bytes
	}
	m.target, err = j.sessions().Connect(ctx, client, j.name, old.Node)
	if err != nil {
		return err
	}
	sessions[old.Node] = m.target
	// These are also the services without data, whose images are then there before the site stops.
	arriving := j.Wanted.NamesWhere(func(s plan.Service) bool { return len(s.Nodes) == 1 && s.Nodes[0] == old.Node })
	if _, err := m.target.Call(transfer.Request{Verb: transfer.Prepare, Services: j.Project.Only(arriving), Mounts: slices.Concat(m.mounts, old.Emptied)}); err != nil {
		return err
	}
	if err := m.copyWhileRunning(); err != nil {
		return err
	}
	hold, err := old.NewHold(ctx, j.Project.Services, old.Copies)
	if err != nil {
		return err
	}
	j.sayf("stopping the project on %s", old.Host)
	old.hold = hold
	if err := hold.Stop(ctx); err != nil {
		return err
	}
	if err := old.CheckOffer(j.Change); err != nil { // the site has run since the plan
		return err
	}
	if err := m.copyRest(); err != nil {
		return err
	}
	if err := old.sendJournals(ctx, m.target); err != nil {
		return err
	}
	if !j.Old.Rehearses {
		return hold.Keep()
	}
	if err := hold.Check(); err != nil {
		return err
	}
	if err := j.startOld(ctx, hold); err != nil {
		return err
	}
	old.hold = nil
	return nil
}

// sendJournals completes the copies of the databases that the old containers have not closed.
func (a *arrival) sendJournals(ctx context.Context, target *transfer.Session) error {
	journals, err := a.hold.Journals(ctx, a.Match)
	if err != nil || len(journals) == 0 {
		return err
	}
	if _, err := target.Call(transfer.Request{Verb: transfer.Fold, Journals: journals}); err != nil {
		return fmt.Errorf("cannot complete the database %s of service %s with its journal: %w", journals[0].Target, journals[0].Service, err)
	}
	return nil
}

func (j job) startOld(ctx context.Context, hold *oldsite.Hold) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), wayBackPatience)
	defer cancel()
	if err := hold.Release(ctx); err != nil {
		return err
	}
	if hold.HasStopped() {
		j.sayf("the project runs on %s again", j.arrival.Host)
	}
	return nil
}

// endMoveIn takes the result of all steps and of the judge.
func (j job) endMoveIn(ctx context.Context, failure error) error {
	old := j.arrival
	switch {
	case failure == nil && j.Old.Rehearses:
		j.sayf("%s: this is a rehearsal; the same command without --rehearse moves in, and sets this copy's data aside", j.name)
		if len(j.Old.Elsewhere) > 0 {
			j.sayf("%s: its status is 'failing' while %s has no certificate, which it gets after the move", j.name, j.Old.Elsewhere[0])
		}
		return nil
	case failure == nil:
		j.retireOld(ctx)
		j.outdateRehearsal(ctx)
		j.reportMove()
		return nil
	case old.hold == nil:
		return fmt.Errorf("%w; the project on %s is as it was", failure, old.Host)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), wayBackPatience)
	defer cancel()
	if err := j.removeNewCopy(ctx); err != nil {
		const format = "%w; the project on %s stays stopped, because the new copy may still run: %w; once %s has succeeded, or %s is off, run '%s' there"
		return fmt.Errorf(format, failure, old.Host, err, j.groups().Words.Quote("rm", j.name), old.Node, old.hold.StartCommand())
	}
	if err := j.startOld(ctx, old.hold); err != nil {
		return fmt.Errorf("%w; %w", failure, err)
	}
	return fmt.Errorf("%w; the move has failed, and the project on %s is as it was", failure, old.Host)
}

// retireOld keeps the next boot of the old host from starting a second copy.
func (j job) retireOld(ctx context.Context) {
	old := j.arrival
	names := strings.Join(old.StartingAtBoot(), " ")
	if names == "" {
		return
	}
	if err := old.KeepStoppedAtBoot(ctx); err != nil {
		j.warnf("%s would start the old copy at its next boot: %v; run 'docker update --restart=no %s' there", old.Host, err, names)
		return
	}
	j.sayf("changed the restart policy of %s on %s, so that a boot does not start the old copy", names, old.Host)
}

// outdateRehearsal takes a backup, because a restore would otherwise take the rehearsal's snapshot for the latest.
func (j job) outdateRehearsal(ctx context.Context) {
	names := j.Project.WithBackups()
	if !j.arrival.FollowsRehearsal || len(names) == 0 {
		return
	}
	err := j.groups().Refresh(ctx)
	if err == nil {
		err = j.Save(ctx, j.name, names, transfer.Backup{By: transfer.ByOperator, AcceptsSize: true})
	}
	if err != nil {
		j.warnf("%s: its latest snapshot may be the rehearsal's until %s succeeds: %v", j.name, j.groups().Words.Quote("backup", j.name), err)
	}
}

func (j job) reportMove() {
	old := j.arrival
	j.sayf("%s has moved in; the project on %s is stopped, and nothing was deleted there", j.name, old.Host)
	if len(j.Old.Elsewhere) > 0 {
		addresses := lists.Map(j.Proxy.Nodes, func(node string) string { return j.groups().Nodes[node].Address.String() })
		j.sayf("%s is down until you point %s at the proxy (%s)", j.name, strings.Join(j.Old.Elsewhere, ", "), strings.Join(addresses, ", "))
	}
}

// removeNewCopy fails unless it is certain that the new copy does not run. The claim has ended, so the revision of the
// move is stored by now or never. A removal, unlike a stop, also ends a rollout. It keeps the data.
func (j job) removeNewCopy(ctx context.Context) error {
	if err := j.groups().Refresh(ctx); err != nil {
		return err
	}
	if j.groups().Groups[j.name].Latest().Number < j.Project.Draft.Number {
		return nil
	}
	j.sayf("%s: removing the new copy; %s keeps its data", j.name, j.arrival.Node)
	d, err := j.groups().Deletion(j.name)
	if err != nil {
		return err
	}
	d.Settle, d.Note = 0, "the move from "+j.arrival.Host+" has failed"
	if err := j.runQuietly(ctx, d); err != nil {
		return err
	}
	if err := j.groups().Refresh(ctx); err != nil {
		return err
	}
	if _, isUp := j.groups().Live[j.arrival.Node]; !isUp || len(j.groups().State().Status(j.name).Members) > 0 {
		return errors.New("its node has not confirmed the removal")
	}
	j.stopUnneededProxy(ctx)
	return nil
}
