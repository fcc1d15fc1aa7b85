package succession

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file plans `nodectl replace`.

// ProxyLabel selects both nodes for the proxy while DNS changes. Its value is the old node's name.
const ProxyLabel = "replacing"

// A Move takes one application to New.
type Move struct {
	Application string   `json:"application"`
	Services    []string `json:"services,omitempty"` // empty for the whole application
	// Pauses are the services that are stopped before the first Move of the step, and started after its last.
	Pauses []string `json:"pauses,omitempty"`
	// GivenUp are the services that move without the data in their containers.
	GivenUp []string `json:"-"`
	// IsDone says that an earlier command has moved the application.
	IsDone bool `json:"-"`
}

// Make returns the plan for an old node that still runs.
func Make(f Facts) Plan {
	p := Plan{Old: f.Old.Name, New: f.New.Name}
	p.Refusal = cmp.Or(f.checkNodes(), checkGivenUp(f.GivenUp, f.servicesByGroup()))
	if p.Refusal != nil {
		return p
	}
	if f.New.IsPending {
		p.add(Step{Action: Install, Names: []string{p.New}})
	}
	p.add(Step{Action: AddAddress})
	if f.Old.Leaving { // an earlier command has taken all other steps
		p.remove(f)
		return p
	}
	labels := p.copyLabels(f)
	if f.Old.Replica && !f.New.Replica {
		p.add(Step{Action: Promote})
	}
	handOver := p.shareProxy(f, labels)
	p.moveApplications(f, labels)
	p.surveyOld(f, labels)
	if len(p.Stays) == 0 {
		p.add(handOver...)
		p.remove(f)
	}
	if p.Refusal == nil && f.New.Status != nil {
		usage := f.New.Status.Usage
		free := usage.DiskBytes / 100 * uint64(100-usage.DiskPercent)
		p.Refusal = p.Demand(f).Check(f.New.Name, Capacity{Architecture: f.New.Architecture, Disk: free, Memory: usage.MemoryBytes})
	}
	return p
}

// remove adds the steps for an old node without data.
func (p *Plan) remove(f Facts) {
	hasServices := slices.ContainsFunc(f.Groups, func(g Group) bool { return len(g.On(p.Old)) > 0 })
	removal := Removal{Name: p.Old, Drains: hasServices && f.Old.Status != nil}
	if !f.Old.Leaving {
		removal.Replicas = f.Journal.Replicas
	}
	p.add(Step{Action: DropAddress}, Step{Action: Remove, Removal: removal}, Step{Action: DeleteJournal}, Step{Action: RetireCA})
}

func (f Facts) checkNodes() error {
	old, successor := f.Old.Name, f.New.Name
	switch {
	case old == successor:
		return fmt.Errorf("cannot replace %s with itself", old)
	case f.Old.Status == nil && !f.Old.Leaving:
		return fmt.Errorf("%s is down; start it or, if it is gone for good, add --lost, which restores its applications from their backups", old)
	case f.New.IsPending && f.Old.Leaving:
		return fmt.Errorf("%s is being removed; finish that with 'nodectl remove %[1]s'", old)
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

// CheckRisks refuses a verb of a replacement that would send writes to the wrong store. The operator has not agreed to that.
func CheckRisks(p plan.Plan, words advice.Words) error {
	for _, risk := range p.Risks {
		if risk.Kind == plan.WritesMisled {
			return errors.New(risk.Text(words, p.Application))
		}
	}
	return p.Refusal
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

func describeMoves(moves []Move, to string) string {
	var moving, paused, phrases []string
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
		phrases = append(phrases, "stop "+english.WordSeries(paused, "and"))
	}
	if len(moving) > 0 {
		phrases = append(phrases, "move "+english.WordSeries(moving, "and")+" to "+to)
	}
	if len(paused) > 0 {
		phrases = append(phrases, "start "+english.WordSeries(paused, "and")+" again")
	}
	return strings.Join(phrases, ", ")
}
