package plan

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/internal/firewall/rules"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/systemdconf"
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
	ports := p.portsOfSSHDUnit()
	if len(ports) == 0 {
		ports = rules.SSHPorts(files)
	}
	config.Rules = slices.DeleteFunc(config.Rules, p.neverMatches)
	switch config.Audience(ports) {
	case rules.Nobody:
		p.Warnf(at, "the firewall closes SSH%s; add a rule such as 'allow tcp %d'", unless, ports[0])
	case rules.OnlyNodes:
		p.Warnf(at, "the firewall closes SSH to all but the cluster's nodes%s; add a rule such as 'allow tcp %d from NETWORK'", unless, ports[0])
	case rules.Networks:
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

// portsOfSSHDUnit returns the ports of sshd's option -p, if the config gives it one in a unit.
func (p *planner) portsOfSSHDUnit() (ports []uint16) {
	for name := range p.origin {
		if configuredBy(name) != unitDir+"sshd.service" {
			continue
		}
		_, _, args := systemdconf.Command(systemdconf.Parse(p.wanted[name].Data).Last("Service", "ExecStart"))
		for _, option := range strings.Split(" "+strings.Join(args, " "), " -p")[1:] {
			text, _, _ := strings.Cut(strings.TrimSpace(option), " ")
			if port, err := strconv.ParseUint(text, 10, 16); err == nil {
				ports = append(ports, uint16(port))
			}
		}
	}
	slices.Sort(ports)
	return ports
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
