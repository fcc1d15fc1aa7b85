package driver

import (
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/stage"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/baseline"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/permit"
)

// This file tells the state machine what works: which nodes the store and the services depend on, and what ails the canaries.

// problemsOf returns the texts of a node's problems by topic.
func problemsOf(status *registry.Status) map[string]string {
	problems := map[string]string{}
	if status == nil {
		return problems
	}
	for _, f := range baseline.Problems(status.Findings) {
		if !f.MayPass {
			problems[f.Topic()] = f.Error()
		}
	}
	return problems
}

// TopicsOf returns those of a node's problems, which would fail it as a canary if they were new.
func TopicsOf(status *registry.Status) []string { return slices.Sorted(maps.Keys(problemsOf(status))) }

// forgetRecovered ends the excuse for each earlier problem that the node is seen without. If the problem returns, it is new.
func (m *member) forgetRecovered() {
	if m.Status == nil || len(m.record.Problems) == 0 {
		return
	}
	problems := problemsOf(m.Status)
	// A node that shuts down or starts may lack a problem only because its cause is not running. A check has a result or is hidden.
	isInTurn := m.record.Standing == upgrades.Upgrading
	m.record.Problems = baseline.Lasting(m.record.Problems, func(topic string) baseline.State {
		kind := finding.New(topic, "").Kind
		if strings.HasPrefix(topic, string(finding.HealthCheck)+" ") {
			kind = finding.HealthCheck
		}
		leavesOpen := func(f finding.Finding) bool {
			hides := f.Conceals(finding.Scope{Kind: kind}) || f.Topic() == kind.Traits().HiddenBy
			return hides || f.Topic() == topic && f.Severity != finding.Warning
		}
		if isInTurn && kind != finding.HealthCheck || slices.ContainsFunc(m.Status.Findings, leavesOpen) {
			return baseline.Unknown
		}
		_, lasts := problems[topic]
		return baseline.Of(!lasts)
	})
}

// ailmentsOf returns what has gone wrong on the canaries since their health gates.
func ailmentsOf(members []*member) (all []stage.Ailment) {
	for _, m := range members {
		if m.record.Standing != upgrades.Current || !m.isCanary() {
			continue
		}
		problems := problemsOf(m.Status)
		switch {
		case m.Status == nil:
			problems[string(finding.Down)] = "it is off, or cut off from the store"
		case m.record.BootID != "" && m.record.BootID != m.Status.BootID:
			problems["reboot"] = "it has started again during its soak"
		}
		for _, topic := range slices.Sorted(maps.Keys(problems)) {
			if baseline.Excusing(m.record.Problems...).Expects(topic) {
				all = append(all, stage.Ailment{Node: m.Name, Problem: topic + ": " + problems[topic], Age: m.age("ailment", topic)})
			}
		}
	}
	return all
}

func (v View) soakChecksOf(node string) map[string]bool {
	for _, e := range v.Nodes {
		if e.Name == node && e.Status != nil {
			return e.Status.SoakChecks
		}
	}
	return nil
}

// permitFacts returns the value of rollout.Release.Permit for an order. The driver knows more than the store: who does not respond, and who is
// about to go down. A node asks for its permit again before it reboots, so this only keeps the driver from giving turns in vain.
func (p *pass) permitFacts(order string, all []*member) permit.Facts {
	c, shared := p.view.Cluster, map[string][]string{}
	c.Nodes, c.Permits = nil, maps.Clone(c.Permits)
	var others []permit.Disruption
	for _, m := range all {
		e, r := m.Entry, m.record
		if r.Standing == upgrades.Down {
			e.Status = nil
		}
		c.Nodes, shared[m.Name] = append(c.Nodes, e), r.Services
		isCounted := r.Upgrade == order && (r.Standing == upgrades.Upgrading || r.Standing == upgrades.Current)
		if own := c.Permits[m.Name]; isCounted && own.Request.Purpose == permit.Update {
			c.Permits[m.Name] = permit.Record{Services: own.Services, Down: own.Down}
		}
		if !isCounted && m.isRebooting() {
			others = append(others, permit.Request{Purpose: permit.Update}.Disruption(m.Name))
		}
	}
	return c.Facts(shared).With(others...)
}

// sharedServices returns, by node, the names in DNS that another node has too. A service that has only one instance may move.
func (v View) sharedServices() map[string][]string {
	instances := map[string]int{}
	for _, services := range v.Services {
		for _, service := range services {
			instances[service]++
		}
	}
	shared := map[string][]string{}
	for node, services := range v.Services {
		shared[node] = slices.DeleteFunc(slices.Clone(services), func(service string) bool { return instances[service] < 2 })
	}
	return shared
}

// isRebooting is also true for a node that has just gone down, and still has its lease.
func (m *member) isRebooting() bool {
	hasEarlierTurn := m.record.Standing == upgrades.Waiting && m.record.Step != ""
	return m.record.Standing == upgrades.Upgrading || hasEarlierTurn || m.isSeen && m.seen.Facts.isMidway() && m.record.Standing != upgrades.Current
}
