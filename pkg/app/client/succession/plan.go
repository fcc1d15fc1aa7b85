package succession

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// ProxyLabel selects both nodes for the proxy while DNS changes. Its value is the old node's name.
const ProxyLabel = "replacing"

// A Plan is what is left to do.
type Plan struct {
	Old, New string
	Steps    []Step
	// Stays has a sentence for each service or data that no step takes off Old. With any, the Steps do not remove Old.
	Stays []string
	// Notes name what goes with Old, and what else the operator has to know before.
	Notes []string
	// Bytes is how much data moves.
	Bytes uint64
	// Refusal says why no step may be taken.
	Refusal error
}

// A Step is one action. The Steps of a plan are in their order.
type Step struct {
	Action Action
	// Labels are those that New gets in CopyLabels. Granted are those of them that an operator has chosen.
	Labels, Granted registry.Labels
	// Moves are those of MoveApplications. The applications need each other, and servers come before their clients.
	Moves []Move
	// Domains are those of ShareProxy and AwaitDNS.
	Domains []string
}

// A Move takes one application to New.
type Move struct {
	Application string   `json:"application"`
	Services    []string `json:"services,omitempty"` // empty for the whole application
	// Pauses are the services that are stopped before the first Move of the step, and started after its last.
	Pauses []string `json:"pauses,omitempty"`
	// IsDone says that an earlier command has moved the application.
	IsDone bool `json:"-"`
}

// An Action is the kind of a Step.
type Action int

// The actions.
const (
	Install          Action = iota // makes a server the node New
	CopyLabels                     // gives New the labels of Old, and with them its secrets and the services that labels place
	Promote                        // gives New a replica of the store
	ShareProxy                     // runs the proxy on both nodes
	MoveApplications               // with their data
	AwaitDNS                       // waits until the domains have left Old, and their TTL has passed
	MoveProxy                      // runs the proxy on New alone
	DropLabel                      // takes ProxyLabel away
	Remove                         // takes Old out of the context and the cluster
)

// Make returns the plan.
func Make(f Facts) Plan {
	p := Plan{Old: f.Old.Name, New: f.New.Name}
	p.Refusal = f.checkNodes()
	if p.Refusal != nil {
		return p
	}
	if f.Old.Leaving { // an earlier command has taken all other steps
		p.add(Step{Action: Remove})
		return p
	}
	if f.New.IsPending {
		p.add(Step{Action: Install})
	}
	labels := p.copyLabels(f)
	if f.Old.Replica && !f.New.Replica {
		p.add(Step{Action: Promote})
	}
	handOver := p.shareProxy(f, labels)
	p.moveApplications(f, labels)
	p.surveyOld(f, labels)
	if len(p.Stays) == 0 {
		p.add(append(handOver, Step{Action: Remove})...)
	}
	if p.Refusal == nil && f.New.Status != nil {
		usage := f.New.Status.Usage
		free := usage.DiskBytes / 100 * uint64(100-usage.DiskPercent)
		p.Refusal = p.Demand(f).Check(f.New.Name, Capacity{Architecture: f.New.Architecture, Disk: free, Memory: usage.MemoryBytes})
	}
	return p
}

func (p *Plan) add(steps ...Step) { p.Steps = append(p.Steps, steps...) }

func (p *Plan) stayf(format string, args ...any) {
	p.Stays = append(p.Stays, fmt.Sprintf(format, args...))
}

func (p *Plan) notef(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

// Has reports whether some step has an action.
func (p Plan) Has(action Action) bool {
	return slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Action == action })
}

func (f Facts) checkNodes() error {
	old, successor := f.Old.Name, f.New.Name
	switch {
	case old == successor:
		return fmt.Errorf("cannot replace %s with itself", old)
	case f.Old.Status == nil && !f.Old.Leaving:
		return fmt.Errorf("%s is down; start it or, if it is gone for good, add --lost, which restores its applications from their backups", old)
	case f.New.IsPending:
		return nil
	case len(f.Journal.Moves) > 0 && f.Journal.New != successor:
		return fmt.Errorf("applications of %s are on their way to %s; finish that with 'nodectl replace %[1]s %[2]s'", old, f.Journal.New)
	case f.New.Leaving:
		return fmt.Errorf("%s is being removed", successor)
	case f.New.Status == nil:
		return fmt.Errorf("%s is down", successor)
	case slices.Contains(f.New.Status.Drain.By, registry.ByOperator):
		return fmt.Errorf("%s is drained; run 'nodectl undrain %[1]s' first", successor)
	}
	return nil
}

// A Capacity is what a node has, or what applications need. A zero field is not known.
type Capacity struct {
	Architecture string
	Disk, Memory uint64 // bytes
}

// Demand returns what the new node needs for the applications that are still to move.
func (p Plan) Demand(f Facts) Capacity {
	demand := Capacity{Architecture: f.Old.Architecture, Disk: p.Bytes}
	if f.Old.Status != nil && p.Has(MoveApplications) {
		demand.Memory = f.Old.Status.Usage.MemoryBytes / 100 * uint64(f.Old.Status.Usage.MemoryPercent)
	}
	return demand
}

// Check refuses a server that cannot meet a demand.
func (demand Capacity) Check(server string, has Capacity) error {
	switch {
	case demand.Architecture != "" && has.Architecture != "" && demand.Architecture != has.Architecture:
		const format = "%s has the architecture %s and the old node has %s, so the images and the files of databases do not fit; deploy anew, and load dumps"
		return fmt.Errorf(format, server, has.Architecture, demand.Architecture)
	case has.Disk > 0 && has.Disk < demand.Disk:
		return fmt.Errorf("%s has %s of free space, and the data needs %s", server, size.Human(has.Disk), size.Human(demand.Disk))
	case has.Memory > 0 && has.Memory < demand.Memory:
		return fmt.Errorf("%s has %s of memory, and the old node uses %s; choose a larger server, or stop some applications", server, size.Human(has.Memory), size.Human(demand.Memory))
	}
	return nil
}

// copyLabels returns the labels that New has afterwards, with those that placement adds. New keeps its own values.
func (p *Plan) copyLabels(f Facts) registry.Labels {
	step := Step{Action: CopyLabels, Labels: registry.Labels{}, Granted: registry.Labels{}}
	for _, key := range slices.Sorted(maps.Keys(f.Old.Labels)) {
		value := f.Old.Labels[key]
		own, has := f.New.Labels[key]
		_, isGranted := f.Old.Granted[key]
		_, hasGrant := f.New.Granted[key]
		switch {
		case slices.Contains([]string{project.NameLabel, project.MachineLabel, project.RoleLabel}, key):
		case key == ProxyLabel && value == f.Old.Name:
		case has && own != value:
			p.notef("%s keeps its label %s=%s, where %s has %s", p.New, key, own, p.Old, value)
		case isGranted && !hasGrant:
			step.Labels[key], step.Granted[key] = value, value
		case !has:
			step.Labels[key] = value
		}
	}
	if len(step.Labels) > 0 {
		p.add(step)
	}
	labels := project.Facts(f.New.Labels, f.New.Name, f.New.MachineID, f.New.Replica || f.Old.Replica)
	maps.Copy(labels, step.Labels)
	return labels
}

// shareProxy adds the step that comes before the moves, and returns the steps that take the proxy off Old.
func (p *Plan) shareProxy(f Facts, labels registry.Labels) (later []Step) {
	proxy := f.Group(project.ProxyGroup)
	onOld := proxy.On(p.Old)
	isOurs := proxy.OnlyNode == p.Old || proxy.Selector.String() == ProxyLabel+"="+p.Old
	isServing := len(onOld) > 0 && !onOld[0].IsStopped && len(f.Domains) > 0
	if len(onOld) > 0 && !isOurs && !proxy.matches(onOld[0], labels) {
		p.stayf("the proxy has the selector %q, which %s does not match; change it with %s", proxy.Selector, p.New, f.Words.Quote("https", "", "--selector", "LABELS"))
		return nil
	}
	if isServing && isOurs && len(proxy.On(p.New)) == 0 {
		p.add(Step{Action: ShareProxy, Domains: f.Domains})
	}
	if isServing && !f.SkipsDNS {
		later = append(later, Step{Action: AwaitDNS, Domains: f.Domains})
	}
	if isOurs {
		later = append(later, Step{Action: MoveProxy})
	}
	if p.Has(ShareProxy) || len(f.Labelled) > 0 {
		later = append(later, Step{Action: DropLabel})
	}
	return later
}

// Obstacles fails if anything is left on Old.
func (p Plan) Obstacles() error {
	left := slices.Clone(p.Stays)
	for _, step := range p.Steps {
		for _, m := range step.Moves {
			if m.IsDone && len(m.Pauses) > 0 {
				left = append(left, m.Application+" has not started again")
			} else if !m.IsDone {
				left = append(left, m.Application+" has not moved")
			}
		}
	}
	if len(left) == 0 {
		return nil
	}
	const format = "%s stays in the cluster; run this command again when the following is settled, or give it up with 'nodectl remove %[1]s':\n  "
	return errors.New(fmt.Sprintf(format, p.Old) + strings.Join(left, "\n  "))
}

// Text says what a step does. It names no domain, because the operator must not change a record yet.
func (p Plan) Text(s Step) string {
	switch s.Action {
	case Install:
		return "install " + p.New + " as a node, unless it is one"
	case CopyLabels:
		return fmt.Sprintf("give %s the labels %s", p.New, s.Labels)
	case Promote:
		return fmt.Sprintf("give %s a replica of the store, and so the CA's key", p.New)
	case ShareProxy:
		return fmt.Sprintf("run the proxy on both %s and %s", p.Old, p.New)
	case MoveApplications:
		return describeMoves(s.Moves, p.New)
	case AwaitDNS:
		return "wait until you have changed the DNS records, and their TTL has passed; the command says when to change which"
	case MoveProxy:
		return "run the proxy on " + p.New + " alone"
	case DropLabel:
		return "remove the proxy's temporary label " + ProxyLabel
	case Remove:
		return "remove " + p.Old + " from the cluster"
	}
	return ""
}

func describeMoves(moves []Move, to string) string {
	var moving, paused, parts []string
	for _, m := range moves {
		if len(m.Pauses) > 0 {
			paused = append(paused, m.Application)
		}
		switch {
		case m.IsDone:
		case len(m.Services) > 0:
			moving = append(moving, m.Application+" ("+strings.Join(m.Services, ", ")+")")
		default:
			moving = append(moving, m.Application)
		}
	}
	if len(moving) > 0 && len(paused) > 0 {
		parts = append(parts, "stop "+strings.Join(paused, " and "))
	}
	if len(moving) > 0 {
		parts = append(parts, "move "+strings.Join(moving, " and ")+" to "+to)
	}
	if len(paused) > 0 {
		parts = append(parts, "start "+strings.Join(paused, " and ")+" again")
	}
	return strings.Join(parts, ", ")
}
