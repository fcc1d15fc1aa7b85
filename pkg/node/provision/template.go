//go:build !client

package provision

import (
	"io/fs"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// settleLogins locks the platform's passwords that a template's copies would not know as a config's,
// and names the logins that they will inherit.
func (n *Node) settleLogins() error {
	own, _, err := n.applied()
	if err != nil {
		return err
	}
	offered, _, err := n.offer()
	if err != nil {
		return err
	}
	pending := n.after(nil)
	n.lockUnlessLast(pending, withdrawnPasswords(pending, offered.Record.Accounts, own.Record.Accounts))
	b := &boot{Node: n}
	if err := b.commit(pending.Changes); err != nil {
		return err
	}
	_, shadow := readShadow(pending)
	for _, entry := range shadow {
		if !hasPassword(entry) {
			continue
		}
		fromConfig := slices.ContainsFunc(own.Record.Accounts, func(s plan.AccountSetting) bool { return strings.TrimSpace(s.Value) == entry[fieldHash] })
		if !fromConfig {
			n.logf("warning: every copy inherits the password of %s", entry[0])
		}
	}
	for _, name := range keyFileNames(n.Host.Root) {
		text, _ := fs.ReadFile(n.Host.Root, name[1:]) // what cannot be read admits nobody
		if len(source.Lines(string(text))) > 0 && own.Record.Written[name] == "" {
			n.logf("warning: every copy inherits the SSH keys in %s, unless it gets others for that file", name)
		}
	}
	return nil
}

// planOverTemplate is plan.Make for the first boot of a template's copy. It also undoes the passwords
// of the template's config, and leaves its data files that have changed since.
func (n *Node) planOverTemplate(c *config.Config, node plan.Node, report *document.Report) plan.Plan {
	pending := &plan.Overlay{System: node.System}
	n.lockPasswords(pending, withdrawnPasswords(pending, node.Applied.Accounts, plan.AccountSettings(c)))
	node.System = pending
	p := plan.Make(c, node, report)
	for _, made := range p.Changes {
		_, wasOwned := node.Applied.Original[made.Path]
		isUndone := wasOwned && p.Record.Written[made.Path] == "" && made.Old.Kind == change.File
		isData := strings.HasPrefix(made.Path, "/var/") && !holdsKeys(made.Path)
		switch {
		case isUndone && isData && made.Old.Fingerprint() != node.Applied.Written[made.Path]:
			continue
		case isUndone && !report.Failed():
			n.logf("undoing %s, which only the template's config has", made.Path)
		}
		pending.Add([]change.Change{made})
	}
	p.Changes = pending.Changes
	return p
}
