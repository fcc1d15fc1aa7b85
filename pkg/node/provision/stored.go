//go:build !client

package provision

import (
	"bytes"
	"context"

	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/internal/network"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// hadLogins reports whether an earlier boot has admitted anybody. Releases before 0.3.0 leave no
// usedFile, so it also looks for keys beside an sshd that has run. Call it BEFORE this boot stores keys.
func (n *Node) hadLogins() bool {
	has := func(pattern string) bool { return len(glob(n.Host.Root, pattern)) > 0 }
	if !has("var/lib/corebox/ssh/ssh_host_*_key") {
		return n.exists(usedFile)
	}
	return n.exists(usedFile) || n.reachable() || has("var/home/*/.ssh/authorized_keys") || has("var/root/.ssh/authorized_keys")
}

// adoptOffer takes the platform's present offer as the one that the node has, and applies nothing.
// A first boot with 0.4.0 has stored none.
func (b *boot) adoptOffer(ctx context.Context, data source.Data, files []network.File) error {
	own, _, err := b.applied()
	if err != nil {
		return err
	}
	d, c, record := b.document(data), new(config.Config), plan.Record{}
	if len(bytes.TrimSpace(d.Text)) > 0 {
		c, b.usesAddress = b.loadNotingAddress(ctx, d, &b.report)
		// Only what the config would write matters here, not whether the node would accept that.
		record = plan.Make(c, plan.Node{System: system{b.tree()}}, new(document.Report)).Record
	}
	if b.report.Failed() {
		return ErrRefused
	}
	if bytes.Equal(own.Document, d.Text) {
		record = own.Record
	}
	return b.recordOffer(data, files, d, c, record)
}
