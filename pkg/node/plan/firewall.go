package plan

import (
	"maps"
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/login/lockout"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/node/change"
)

// lintFirewall checks the rules that the config writes, and what they and sshd's addresses leave of
// SSH together with the node's other files. A lockout is a warning here: only the node sees all of it, and refuses it.
func (p *planner) lintFirewall() {
	concerned := false
	at := p.config.At("")
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(p.wanted))) {
		if !rules.IsFile(name) && !strings.HasPrefix(name, "/etc/ssh/sshd_config") {
			continue
		}
		concerned = true
		if own, isOwn := p.origin[name]; isOwn {
			at = own
		}
	}
	if !concerned {
		return
	}
	node := lockout.Read(p.plannedFiles())
	node.IsNew = true // a running node checks the config against its own history
	config := &node.Firewall
	p.reportFirewall(config.Problems)
	sshdOn, sshdSet := p.record.Enabled["sshd.service"]
	node.SSHDIsOff = sshdSet && !sshdOn // a model of the image lacks the link that enables it
	if slices.ContainsFunc(config.Files, p.isUnfetched) || node.SSHDIsOff || len(config.Problems) > 0 {
		return
	}
	unless := ""
	if p.Group != "" {
		unless = ", unless the node's own config has one"
	}
	config.Rules = slices.DeleteFunc(config.Rules, p.neverMatches)
	if err := lockout.Check(lockout.Node{}, node, nil); err != nil {
		p.Warnf(at, "%v%s", err, unless)
		return
	}
	for i, r := range config.Rules {
		if r.Nodes != nil { // the same rules, on a node that is alone
			config.Rules[i].Nodes, config.Rules[i].Containers = nil, true
		}
	}
	if err := lockout.Check(lockout.Node{}, node, nil); err != nil {
		p.Warnf(at, "the firewall closes SSH to all but the cluster's nodes; add a rule such as 'allow tcp PORT from NETWORK'%s", unless)
	}
}

// neverMatches warns of a rule for an interface on which no connection arrives.
func (p *planner) neverMatches(r rules.Rule) bool {
	at, isOwn := p.origin[r.Origin.File]
	if !isOwn || r.Interface == "" || strings.HasSuffix(r.Interface, "*") {
		return false
	}
	first := slices.IndexFunc(p.networks, func(f networkFile) bool { return f.Last("Match", "Name") != "" && f.matchesName(r.Interface) })
	isCreated := p.mentions(r.Interface, "/etc/corebox") || !p.seesAll() || p.config.Partial
	switch {
	case first >= 0 && len(p.networks[first].devices("Bond Bridge")) > 0:
		master := p.networks[first].devices("Bond Bridge")[0]
		p.Warnf(at, "a rule on %s never matches, because its connections arrive on %.40s", r.Interface, master)
	case isVirtual(r.Interface) && !isCreated:
		p.Warnf(at, "a rule on %s never matches, because nothing creates that device", r.Interface)
	default:
		return false
	}
	return true
}

// reportFirewall reports the problems of the files that the config writes.
func (p *planner) reportFirewall(problems []rules.Problem) {
	reported := 0
	for _, problem := range problems {
		at, isOwn := p.origin[problem.Origin.File]
		if isOwn && !p.isUnfetched(problem.Origin.File) && reported < rules.MaxReported {
			p.Errorf(at, "%v", problem)
			reported++
		}
	}
}

// isUnfetched reports whether a file is empty only because its content is at a URL.
func (p *planner) isUnfetched(name string) bool {
	e := p.wanted[name]
	if e.Kind != change.File || len(e.Data) > 0 {
		return false
	}
	return slices.ContainsFunc(p.config.Storage.Files, func(f types.File) bool {
		source := valueOr(f.Contents.Source, "")
		return f.Path == name && source != "" && !strings.HasPrefix(strings.ToLower(source), "data:")
	})
}
