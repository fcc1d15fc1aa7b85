package plan

import (
	"maps"
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/login/sudopolicy"
	"github.com/corebox-os/corebox/pkg/node/change"
)

// lintSudoers checks the sudoers files that the config writes, together with those of the node.
func (p *planner) lintSudoers() {
	var policy *sudopolicy.Policy
	for _, name := range slices.Sorted(maps.Keys(p.origin)) {
		at, e := p.origin[name], p.wanted[name]
		if !within(name, "/etc/sudoers", "/etc/sudoers.d") || e.Kind != change.File {
			continue
		}
		if policy == nil {
			policy = sudopolicy.Load(sudopolicy.Source{Root: p.plannedFiles()})
		}
		if e.UID != 0 || e.Mode&0o022 != 0 {
			p.Errorf(at, "sudo ignores a file that anybody but root can write; give it to root, with mode 0440")
		} else if sudopolicy.Skipped(path.Base(name)) && !slices.Contains(policy.Files, name) {
			p.Warnf(at, "nothing reads %s; sudo skips names with a dot", name)
		}
	}
	if policy == nil {
		return
	}
	for _, problem := range policy.Problems {
		at, isOwn := p.origin[problem.File]
		switch {
		case !isOwn, problem.Line == 0 && problem.Severity != sudopolicy.NoEffect:
		case problem.Severity >= sudopolicy.Refuses:
			p.Errorf(at, "%v", problem)
		default:
			p.Warnf(at, "%v", problem)
		}
	}
}
