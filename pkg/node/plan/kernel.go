package plan

import (
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/internal/boot/kargs"
	"github.com/corebox-os/corebox/pkg/node/change"
)

// kernelArguments writes the config's edit of the kernel command line. Each config of a node
// has its own file, and the next boot tries their sum.
func (p *planner) kernelArguments() {
	given, at := p.config.KernelArguments, p.config.At("kernelArguments")
	edit := kargs.Edit{
		Add:    p.argumentList("shouldExist", given.ShouldExist, kargs.CheckAdd),
		Remove: p.argumentList("shouldNotExist", given.ShouldNotExist, kargs.CheckRemove),
	}
	if edit.Empty() {
		return
	}
	if err := edit.Check(); err != nil {
		p.Errorf(at, "%v", err)
		return
	}
	for _, argument := range edit.Add {
		if reason := withoutEffect(argument); reason != "" {
			p.Warnf(at, "%s has no effect: %s", argument, reason)
		}
	}
	name := "50-config.json"
	if p.Group != "" {
		name = "60-group-" + p.Group + ".json"
	}
	p.write(at, kargs.Dir+"/"+name, change.NewFile(0o644, string(edit.Encode())))
}

// argumentList splits entries at spaces, as the command line will be, and reports refused ones.
func (p *planner) argumentList(field string, entries []types.KernelArgument, check func(string) error) (arguments []string) {
	for i, entry := range entries {
		for argument := range strings.FieldsSeq(string(entry)) {
			if err := check(argument); err != nil {
				p.Errorf(p.config.At("kernelArguments.%s.%d", field, i), "%v", err)
				continue
			}
			arguments = append(arguments, argument)
		}
	}
	return arguments
}

// withoutEffect explains the arguments from other systems' manuals that nothing here reads.
func withoutEffect(argument string) string {
	name, _, _ := strings.Cut(argument, "=")
	family, _, _ := strings.Cut(name, ".")
	switch {
	case argument == "systemd.unified_cgroup_hierarchy=0":
		return "corebox has only cgroup v2"
	case slices.Contains([]string{"flatcar", "coreos"}, family):
		return "corebox does not read the arguments of other operating systems"
	case family == "rd":
		return "the initramfs has no dracut"
	}
	return ""
}
