package plan

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Consent is what a command needs from its operator before it changes anything. The zero value needs nothing.
type Consent struct {
	Asks bool   // a person at a terminal is asked
	Risk string // for which a script is refused; it continues "this"
}

// ErrDeclined says that a person has answered no.
var ErrDeclined = errors.New("nothing was changed")

// Obtain fails unless the command may go on. ask asks a person, and is nil for a script.
func (c Consent) Obtain(ask func() bool) error {
	switch {
	case ask != nil && c.Asks:
		if !ask() {
			return ErrDeclined
		}
	case c.Risk != "":
		return fmt.Errorf("nothing was changed, because this %s; if that is what you want, add --yes", c.Risk)
	}
	return nil
}

// A habit says how a command treats its plan. Every command prints all findings, and needs consent for those of ClassRisk.
type habit struct {
	// grants are the risks that the verb itself asks for, so that typing it is the consent.
	grants []Kind
	// asks says that a terminal is asked about any finding, and asksAlways even without one.
	asks, asksAlways bool
	// isThorough says that the command fails if a service that it names, or one of their domains, does not work afterwards.
	isThorough bool
}

// habitOf returns a command's row of the table. appctl and nodectl need the same consents. Beyond those, nodectl asks a
// terminal only before it removes a node, and it vouches only for what it changes.
func habitOf(i Intent) habit {
	h := habitOfVerb(i.Verb)
	if i.Words.OfNodectl && i.Verb != RemoveNode {
		return habit{grants: h.grants}
	}
	return h
}

// habitOfVerb grants Irreversible to the verbs that start only the migrations which a deploy had consent for, and
// DataMissing to the verbs that only find the data missing.
func habitOfVerb(verb Verb) habit {
	switch verb {
	case Deploy, Apply, Rename, Relabel:
		return habit{asksAlways: true, isThorough: true}
	case Rollback: // which is a repair, and keeps that data as a leftover
		return habit{grants: []Kind{DataDiscarded}, asksAlways: true, isThorough: true}
	case RemoveNode:
		return habit{grants: []Kind{DataStranded, ServiceStopped, ServiceTaken, DomainGoes, SiteInterrupted, BackupsEnd, DataMissing}, asks: true}
	case Restore, Undo: // a copy is confined, and the data of a lost node stays there
		return habit{grants: []Kind{DataCopied, WayOutCloses, DataGivenUp, DataMissing, SourceMissing, Irreversible}, asksAlways: true}
	case Remove:
		return habit{asksAlways: true}
	case Move:
		return habit{grants: []Kind{SiteInterrupted, Irreversible}, asks: true}
	case Resettle:
		return habit{grants: []Kind{DataGivenUp, DataMissing, Irreversible}}
	case Stop, Scale:
		return habit{grants: []Kind{ServiceStopped, ServiceTaken, SiteInterrupted, DataMissing, Irreversible}}
	case Start:
		return habit{grants: []Kind{Irreversible}, isThorough: true}
	case Restart, Rotate, BackUp, RunJob:
		return habit{grants: []Kind{SiteInterrupted, DataMissing}}
	}
	return habit{}
}

// isGranted reports whether the verb or an option of a command asks for just what a risk says.
func (i Intent) isGranted(r Risk) bool {
	switch r.Kind {
	case DataSplit, DataShared, DataDowngrade, FilesReplaced: // only their options bring these about
		return true
	case DataGivenUp, DataMissing:
		if i.Overrides.Of(r.Service).EmptyVolumes {
			return true
		}
	}
	return slices.Contains(habitOf(i).grants, r.Kind)
}

// Needing returns all risks for which a command needs consent.
func (p Plan) Needing(i Intent) []Risk { return slices.DeleteFunc(p.OfClass(ClassRisk), i.isGranted) }

// Unconsented returns the risks of the first kind for which an intent lacks consent. A script is refused if there are any.
func (p Plan) Unconsented(i Intent) (risks []Risk) {
	for _, r := range p.Needing(i) {
		isFirstKind := len(risks) == 0 || risks[0].Kind == r.Kind
		if !i.Yes && isFirstKind {
			risks = append(risks, r)
		}
	}
	return risks
}

// Asks reports whether a person at a terminal is asked before the plan runs.
func (p Plan) Asks(i Intent) bool {
	h := habitOf(i)
	hasQuestion := h.asksAlways || h.asks && len(p.Risks) > 0 || len(p.Unconsented(i)) > 0
	return hasQuestion && !i.Yes
}

// Consent returns what the plan needs before it runs.
func (p Plan) Consent(i Intent) Consent {
	c := Consent{Asks: p.Asks(i)}
	if risks := p.Unconsented(i); len(risks) > 0 {
		c.Risk = Summarize(risks, p.Application)
	}
	return c
}

// Covers reports whether a later plan for the same intent has no risk that this plan has not shown.
func (p Plan) Covers(later Plan) bool {
	return !slices.ContainsFunc(later.Risks, func(r Risk) bool { return !slices.Contains(p.Risks, r) })
}

// A BackupsChange replaces the cluster's setting for backups. A setting is nil if there is none.
type BackupsChange struct {
	Now, Wanted *project.ClusterBackup
	Yes         bool
}

// loss says how the change ends backups or lets snapshots expire, or returns "".
func (b BackupsChange) loss() string {
	keepsFewer := func(period string) bool { return b.Wanted.Keep[period] < b.Now.Keep[period] }
	switch {
	case b.Now == nil:
		return ""
	case b.Wanted == nil:
		return "ends the cluster's backups; their snapshots stay"
	case b.Now.For("").Repository != b.Wanted.Public().For("").Repository:
		return "leaves the earlier snapshots behind in " + b.Now.Repository
	case slices.ContainsFunc(slices.Collect(maps.Keys(b.Now.Keep)), keepsFewer):
		return "keeps fewer snapshots, so the next backups can delete some"
	}
	return ""
}

// Risks returns a sentence for each risk.
func (b BackupsChange) Risks() (all []string) {
	switch loss := b.loss(); {
	case loss != "":
		all = append(all, "this "+loss)
	case b.Now != nil && b.Wanted.Window() < b.Now.Window(): // this needs no consent
		all = append(all, fmt.Sprintf("only the default keeps all snapshots of the last %.0f hours; last=NUMBER in --keep keeps the latest ones", b.Now.Window().Hours()))
	}
	if b.Now != nil && b.Wanted != nil && b.Now.PrefersHourly && !b.Wanted.PrefersHourly {
		all = append(all, "the backups are hourly now, and then follow the schedule "+b.Wanted.When())
	}
	if b.Wanted != nil && b.Wanted.IsInDirectory() {
		all = append(all, "a directory is lost with its node, unless it is mounted from another machine")
	}
	return all
}

// Consent refuses a script only a loss.
func (b BackupsChange) Consent() Consent {
	if b.Yes {
		return Consent{}
	}
	return Consent{Asks: true, Risk: b.loss()}
}

// A LeftoverDeletion deletes data that no service uses any more.
type LeftoverDeletion struct {
	Count int
	Yes   bool
}

// Risk returns the sentence for a dry run.
func (d LeftoverDeletion) Risk() string {
	return fmt.Sprintf("%d of these leftovers are deleted for good", d.Count)
}

// Consent refuses every script without --yes.
func (d LeftoverDeletion) Consent() Consent {
	if d.Yes {
		return Consent{}
	}
	return Consent{Asks: true, Risk: "deletes that data for good"}
}
