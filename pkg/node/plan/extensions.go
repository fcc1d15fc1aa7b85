package plan

import (
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/internal/boot/extension"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/rootfs"
)

const extensionsDir = "/" + extension.ConfigDir

// lintExtensions checks a file of extensionsDir. Only the node knows which ones its release offers.
func (p *planner) lintExtensions(at position, e change.Entry) {
	names, err := extension.ParseNames(string(e.Data))
	if err != nil {
		p.Errorf(at, "%v", err)
	}
	known := rootfs.Extensions()
	for _, name := range names {
		if !slices.Contains(known, name) {
			p.Warnf(at, "corebox has no extension %s, only %s", name, strings.Join(known, ", "))
			return
		}
	}
}

// namesExtensions reports whether the config does. A check cannot see what those bring.
func (p *planner) namesExtensions() bool {
	key := [2]string{"names extensions"}
	found, known := p.mentioned[key]
	if known {
		return found
	}
	for name := range p.origin {
		found = found || path.Dir(name) == extensionsDir
	}
	p.mentioned[key] = found
	return found
}

// isForExtension reports whether the programs of an extension may read a path.
func (p *planner) isForExtension(name string) bool {
	return within(name, "/etc/iscsi", "/etc/lvm", "/etc/wireguard") && p.namesExtensions()
}
