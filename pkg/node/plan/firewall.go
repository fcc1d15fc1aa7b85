package plan

import (
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/internal/firewall/rules"
	"github.com/corebox-os/corebox/pkg/node/change"
)

// lintFirewall checks the rules that the config writes, and what they leave of SSH together
// with the node's other files.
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
	files := p.plannedFiles()
	config := rules.Read(files)
	known := !slices.ContainsFunc(config.Files, p.isUnfetched)
	p.reportFirewall(config.Problems)
	sshdOn, sshdSet := p.record.Enabled["sshd.service"]
	sshdOff := sshdSet && !sshdOn
	if !known || sshdOff || len(config.Problems) > 0 {
		return
	}
	unless := ""
	if p.Group != "" {
		unless = ", unless the node's own config allows it"
	}
	ports := rules.SSHPorts(files)
	switch config.Audience(ports) {
	case rules.Nobody:
		p.Warnf(at, "the firewall closes SSH%s; add a rule such as 'allow tcp %d'", unless, ports[0])
	case rules.OnlyNodes:
		p.Warnf(at, "the firewall closes SSH to all but the cluster's nodes%s; add a rule such as 'allow tcp %d from NETWORK'", unless, ports[0])
	case rules.Networks:
	}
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
	for _, f := range p.config.Storage.Files {
		source := valueOr(f.Contents.Source, "")
		if f.Path == name && source != "" && !strings.HasPrefix(strings.ToLower(source), "data:") {
			return true
		}
	}
	return false
}
