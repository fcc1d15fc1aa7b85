package plan

import (
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/disk/kargs"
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
		if reason := p.withoutEffect(argument); reason != "" {
			p.Warnf(at, "%s has no effect: %s", argument, reason)
		}
		if closesSSH(argument) {
			p.Lockoutf(at, "nobody can log in over SSH after a boot with %s", argument)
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
