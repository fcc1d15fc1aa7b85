package succession

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file plans `nodectl replace --lost`.

// A Trace is what the store has under the name of a node that is said to be lost.
type Trace struct {
	Name string
	// Present is the node that has the name, or the zero value.
	Present registry.Node
	IsUp    bool
	Journal CommandJournal
	// HasData says that an application still has its data on the journal's node, and IsNamed that an application has the name.
	HasData, IsNamed bool
}

// Lost returns the node that is meant: a successor may have taken its name. It has only a name after `nodectl remove`.
func (t Trace) Lost() (registry.Node, error) {
	hasJournal := t.Journal.Revision > 0
	isUnfinished := hasJournal && (!t.Journal.IsDone || t.HasData)
	isNamesake := t.Present.Name != "" && isUnfinished && t.Present.ID != t.Journal.Lost.ID
	switch {
	case isNamesake && !t.IsUp:
		return registry.Node{}, fmt.Errorf("%s has taken the name of a lost node, and is down; start it or, if it is lost too, run 'nodectl remove %[1]s' first", t.Name)
	case t.Present.Name != "" && !isNamesake:
		return t.Present, nil
	case hasJournal:
		return t.Journal.Lost, nil
	case t.IsNamed:
		return registry.Node{Name: t.Name}, nil
	}
	return registry.Node{}, registry.UnknownError(t.Name)
}

// A Survivor is a node besides the lost one.
type Survivor struct {
	registry.Node
	IsDown bool
}

// ChooseSuccessor takes the name that the operator has given, and the host if that is a server to install, or else "".
// The result has only a name until that server is a node.
func ChooseSuccessor(others []Survivor, lost, name, host string) (registry.Node, error) {
	at := slices.IndexFunc(others, func(n Survivor) bool { return n.Name == name || n.Address.String() == host })
	switch {
	case at >= 0 && others[at].IsDown:
		return registry.Node{}, fmt.Errorf("%s is down; start it or, if it is lost too, run 'nodectl remove %[1]s' first", others[at].Name)
	case at >= 0:
		return others[at].Node, nil
	case host != "":
		return registry.Node{Name: name}, nil
	case name == lost:
		return registry.Node{}, fmt.Errorf("%s cannot replace itself; for a new server with that name, write USER@HOST --name %[1]s", name)
	}
	return registry.Node{}, fmt.Errorf("%w; write a server to install as USER@HOST", registry.UnknownError(name))
}

// A Survey is what the workstation has found out, also without a quorum.
type Survey struct {
	Lost, Successor registry.Node
	// Signs has a sentence for each way in which Lost responds.
	Signs []string
	// Addresses are those that the context gets. They are nil if it keeps its own.
	Addresses []string
	// Replicas names the surviving ones if the quorum has to be regained.
	Replicas []string
}

// Refusal is set if the node responds. Its services would then write beside their restored copies.
func (s Survey) Refusal() error {
	if len(s.Signs) == 0 {
		return nil
	}
	return fmt.Errorf("%s is not lost: %s; leave out --lost to move its data without a loss, or switch it off first", s.Lost.Name, s.Signs[0])
}

// Heir returns the successor with the labels that it gets.
func (s Survey) Heir() registry.Node {
	var p Plan
	p.copyLabels(s.nodes())
	heir := s.Successor
	for _, step := range p.Steps {
		heir.Labels, heir.Granted = merged(heir.Labels, step.Labels), merged(heir.Granted, step.Granted)
	}
	return heir
}

func (s Survey) nodes() (f Facts) {
	f.Old.Node, f.New.Node = s.Lost, s.Successor
	return f
}

func merged(a, b registry.Labels) registry.Labels {
	all := registry.Labels{}
	maps.Copy(all, a)
	maps.Copy(all, b)
	return all
}

// LostFacts are the cluster as the replacement of a lost node sees it.
type LostFacts struct {
	Survey
	// Server is the successor as the operator has written it, if it may have to be installed.
	Server string
	// IsRemoved says that the cluster does not have Lost.
	IsRemoved bool
	// GivenUp is the data that the operator gives up, as APPLICATION or APPLICATION/SERVICE.
	GivenUp []string
	// WithoutDisks are the mount points of Lost that the successor does without. Records are those of Lost, while the store has them.
	WithoutDisks []string
	Records      datarecord.Groups
	Now          time.Time

	Stranded []plan.Stranded
	// Unread has a sentence for each of those whose facts are incomplete. Its step reads them again.
	Unread []string
	// Configs are the groups that have configured Lost.
	Configs []Group
	// Services has the names of all applications' services, and Domains all that the proxy serves.
	Services map[string][]string
	Domains  []string
}

// MakeLost returns the plan for a node that is gone for good.
func MakeLost(f LostFacts) Plan {
	p := Plan{Command: ReplaceLost, Old: f.Lost.Name, New: f.Successor.Name, Refusal: f.Refusal()}
	if p.Refusal != nil {
		return p
	}
	if f.Addresses != nil { // first, so that other commands and a repeated one find the survivors
		p.add(Step{Action: SetAddresses, Names: f.Addresses})
	}
	if len(f.Replicas) > 0 {
		p.add(Step{Action: RegainQuorum, Names: f.Replicas})
	}
	loss, debts := cmp.Or(f.Lost.ID, f.Lost.Name), datarecord.Groups{}
	for _, a := range f.Stranded {
		if owed := a.Recovery(f.GivenUp).Debts(loss); len(owed) > 0 {
			debts[a.Name] = owed
		}
	}
	p.owe(loss, debts, f.WithoutDisks)
	p.add(Step{Action: WriteJournal}) // the removal deletes the labels
	if !f.IsRemoved {
		p.add(Step{Action: Remove, Removal: Removal{Name: p.Old}})
	}
	if hasKey := f.Lost.Replica || f.Lost.Lost; hasKey && !f.IsRemoved {
		p.notef("the CA is replaced, because %s has its key", p.Old)
	}
	p.add(Step{Action: RetireCA})
	if f.Server != "" {
		p.add(Step{Action: Install, Names: []string{f.Server}})
	}
	p.add(Step{Action: AwaitNew})
	p.copyLabels(f.nodes())
	p.recoverStranded(f)
	heir := f.Heir()
	for _, g := range f.Configs {
		if !g.Selector.Matches(project.Facts(heir.Labels, heir.Name, heir.MachineID, heir.Replica)) {
			p.notef("%s: the selector %q of this config does not match %s; change it with 'nodectl group set'", g.Name, g.Selector, p.New)
		}
	}
	if !f.IsRemoved { // afterwards a namesake may have replaced its records
		p.Refusal = cmp.Or(checkDisks(f.WithoutDisks, f.Records), p.Refusal)
	}
	p.Refusal = cmp.Or(checkGivenUp(f.GivenUp, f.Services), p.Refusal)
	return p
}

func (p *Plan) recoverStranded(f LostFacts) {
	all, needs := plan.InOrderOfNeed(f.Stranded)
	var checks, backups []Step
	restoresAny := false
	for _, a := range all {
		recovery := a.Recovery(f.GivenUp)
		restoresAny = restoresAny || len(recovery.Restored) > 0 && recovery.Refusal() == nil
		step := Step{Action: RecoverStranded, Group: a.Name, Needs: needs[a.Name]}
		if len(a.Services) > 0 {
			step.Lines = recovery.Lines(p.New, f.Now)
		}
		p.add(step)
		checks = append(checks, Step{Action: CheckSites, Group: a.Name})
		if at := dataTime(recovery); !at.IsZero() {
			checks = append(checks, Step{Action: FindDueJobs, Group: a.Name, DataTime: at})
		}
		if len(recovery.Restored)+len(recovery.Emptied) > 0 {
			backups = append(backups, Step{Action: BackUp, Group: a.Name})
		}
		if recovery.StartsByItself() {
			p.Refusal = fmt.Errorf("nothing was changed, because %s would start with empty per-node volumes: %w", a.Name, recovery.Refusal())
		}
		if a.Name == project.ProxyGroup && len(f.Domains) > 0 {
			p.Domains = f.Domains
			p.notef("the DNS records of %s have to lead to %s; you can change them now", strings.Join(f.Domains, ", "), p.New)
		}
	}
	if restoresAny {
		p.notef("this plan has not read the backups; an application stays down if they cannot be read, or until you have chosen one of several")
	}
	p.add(Step{Action: CloseJournal})
	p.add(slices.Concat(checks, backups)...)
	p.Notes = append(p.Notes, f.Unread...)
}

// dataTime returns the time of the oldest backup that is restored, or the zero value.
func dataTime(r plan.StrandedRecovery) (oldest time.Time) {
	for _, s := range r.Services {
		isKnown := slices.Contains(r.Restored, s.Service) && !s.LastGood.IsZero()
		if isKnown && (oldest.IsZero() || s.LastGood.Before(oldest)) {
			oldest = s.LastGood
		}
	}
	return oldest
}

// checkGivenUp takes the names of the services, by application.
func checkGivenUp(givenUp []string, services map[string][]string) error {
	for _, operand := range givenUp {
		name, service, hasService := strings.Cut(operand, "/")
		if len(services[name]) == 0 || hasService && !slices.Contains(services[name], service) {
			return fmt.Errorf("--empty-volumes takes APPLICATION or APPLICATION/SERVICE, and the cluster has no %q", operand)
		}
	}
	return nil
}
