package plan

import (
	"path"
	"slices"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/node/change"
)

// ownedParents plans the missing directories above a file for the file's owner, as cloud-init's
// write_files does. Ignition leaves them to root.
func (p *planner) ownedParents(at locator, f types.File) {
	if !slices.Contains(p.config.OwnsParents, f.Path) {
		return
	}
	name, ok := p.resolve(at("path"), f.Path, false)
	if !ok || !writable(name) {
		return
	}
	for dir := path.Dir(name); dir != "/" && p.lookup(at("path"), dir).Kind == change.Absent; dir = path.Dir(dir) {
		p.wanted[dir] = p.attributes(at, change.Entry{Kind: change.Directory, Mode: 0o755}, f.Node, nil)
	}
}
