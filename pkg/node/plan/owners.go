package plan

import (
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"
)

// familiarUsers are system accounts of Fedora CoreOS or Flatcar. Configs give files to them
// without defining them.
const familiarUsers = "bin chrony daemon dnsmasq nfsnobody ntp polkitd sshd tcpdump tss zincati"

// createFamiliarOwners adds those of familiarUsers that own a file of the config, as system
// accounts that cannot log in.
func (p *planner) createFamiliarOwners() {
	s := p.config.Storage
	for i, d := range s.Directories {
		p.createOwner(p.entry("storage.directories", i), d.Node)
	}
	for i, f := range s.Files {
		p.createOwner(p.entry("storage.files", i), f.Node)
	}
	for i, l := range s.Links {
		p.createOwner(p.entry("storage.links", i), l.Node)
	}
}

func (p *planner) createOwner(at locator, n types.Node) {
	for _, name := range []string{valueOr(n.User.Name, ""), valueOr(n.Group.Name, "")} {
		if slices.Contains(strings.Fields(familiarUsers), name) && p.passwd.Find(name) == nil {
			entry := p.newUser(at, types.PasswdUser{Name: name, System: new(true)})
			entry[fieldHome], entry[fieldShell] = "/", "/usr/bin/false"
		}
	}
}
