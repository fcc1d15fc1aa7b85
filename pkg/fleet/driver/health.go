package driver

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/stage"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// This file tells the state machine what works: which nodes the store and the services depend on, and what ails the canaries.

// problemsOf returns the texts of a node's problems by topic. One failed health check does not excuse another.
func problemsOf(status *registry.Status) map[string]string {
	problems := map[string]string{}
	if status == nil {
		return problems
	}
	for _, f := range status.Findings {
		switch {
		case f.Severity != finding.Problem || f.MayPass:
		case f.Kind == finding.Health:
			for _, check := range f.Checks {
				problems[string(finding.HealthCheck)+" "+check] = "it fails"
			}
		default:
			problems[f.Topic()] = f.Error()
		}
	}
	return problems
}

// TopicsOf returns those of a node's problems, which would fail it as a canary if they were new.
func TopicsOf(status *registry.Status) []string { return slices.Sorted(maps.Keys(problemsOf(status))) }

// forgetRecovered ends the excuse for each earlier problem that the node is seen without. If the problem returns, it is new.
func (m *member) forgetRecovered() {
	if m.Status == nil {
		return
	}
	problems := problemsOf(m.Status)
	// A node that shuts down or starts may lack a problem only because its cause is not running. A check has a result or is hidden.
	isInTurn := m.record.Standing == upgrades.Upgrading
	m.record.Problems = slices.DeleteFunc(slices.Clone(m.record.Problems), func(topic string) bool {
		_, lasts := problems[topic]
		kind := finding.New(topic, "").Kind
		if strings.HasPrefix(topic, string(finding.HealthCheck)+" ") {
			kind = finding.HealthCheck
		}
		if lasts || isInTurn && kind != finding.HealthCheck {
			return false
		}
		leavesOpen := func(f finding.Finding) bool {
			hides := f.Conceals(finding.Scope{Kind: kind}) || f.Topic() == kind.Traits().HiddenBy
			return hides || f.Topic() == topic && f.Severity != finding.Warning
		}
		return !slices.ContainsFunc(m.Status.Findings, leavesOpen)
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
			if !slices.Contains(m.record.Problems, topic) {
				all = append(all, stage.Ailment{Node: m.Name, Problem: topic + ": " + problems[topic], Age: m.age("ailment", m.Name, topic)})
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

// quorumPool returns the voters of the store, if there are several.
func quorumPool(view View, members []*member) []rollout.Pool {
	voters := slices.DeleteFunc(slices.Clone(members), func(m *member) bool { return !m.Replica || slices.Contains(view.Learners, m.Name) })
	return poolOf("the quorum of the store", voters, len(voters)/2+1, (*member).runsKVD)
}

// servicePools returns each service that has several nodes.
func servicePools(view View, members []*member) (all []rollout.Pool) {
	byName, inDNS := map[string]*member{}, map[string][]*member{}
	for _, m := range members {
		byName[m.Name] = m
		services := slices.Concat(view.Services[m.Name], m.record.Services)
		for _, service := range slices.Compact(slices.Sorted(slices.Values(services))) {
			inDNS[service] = append(inDNS[service], m)
		}
	}
	for _, service := range slices.Sorted(maps.Keys(inDNS)) {
		works := func(m *member) bool { return slices.Contains(view.Services[m.Name], service) }
		all = append(all, poolOf("the last working instance of "+service, inDNS[service], 1, works)...)
	}
	for _, group := range slices.Sorted(maps.Keys(view.Groups)) {
		revision := view.Groups[group].Goal()
		nodes := records.NodesOfServices(revision, view.Nodes)
		for _, s := range revision.Services {
			if s.Once || slices.Contains(revision.Stopped, s.Name) || slices.Contains(revision.Jobs, s.Name) {
				continue
			}
			var instances []*member
			for _, node := range nodes[s.Name] {
				instances = append(instances, byName[node])
			}
			works := func(m *member) bool { return m.serves(group, s.Name) }
			all = append(all, poolOf(fmt.Sprintf("the last working instance of %s/%s", group, s.Name), instances, 1, works)...)
		}
	}
	return all
}

// poolOf returns none for a single node, which no waiting would spare.
func poolOf(name string, members []*member, needed int, works func(*member) bool) []rollout.Pool {
	if len(members) < 2 {
		return nil
	}
	pool := rollout.Pool{Name: name, Needed: needed}
	for _, m := range members {
		pool.Members = append(pool.Members, m.Name)
		if m.isUp() && works(m) {
			pool.Working = append(pool.Working, m.Name)
		}
	}
	return []rollout.Pool{pool}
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

// isUp is false for a node that is about to go down, and for one that has just done so and still has its lease.
func (m *member) isUp() bool {
	hasEarlierTurn := m.record.Standing == upgrades.Waiting && m.record.Step != ""
	isRebooting := m.record.Standing == upgrades.Upgrading || hasEarlierTurn || m.isSeen && m.seen.Facts.isMidway() && m.record.Standing != upgrades.Current
	return m.Status != nil && m.record.Standing != upgrades.Down && !isRebooting
}

func (m *member) runsKVD() bool {
	return !slices.ContainsFunc(m.Status.Findings, func(f finding.Finding) bool { return f.Kind == finding.Replica })
}

func (m *member) serves(group, service string) bool {
	isAgainst := func(f finding.Finding) bool {
		isAbout := f.Kind == finding.Workload && f.Application == group && f.Service == service && f.Severity != finding.Warning
		return isAbout || f.Conceals(finding.Scope{Kind: finding.Workload, Application: group})
	}
	return len(m.Status.Drain.By) == 0 && !slices.ContainsFunc(m.Status.Findings, isAgainst)
}
