package discovery

import (
	"context"
	"path/filepath"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/dirwatch"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/templater"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
	"github.com/corebox-os/corebox/pkg/node/nodedconf/render"
)

// LintTemplateFile is nodedconf.LintTemplate for a file. Render reports one that cannot be read.
func LintTemplateFile(path string) []string {
	text, err := dirwatch.Read(path, render.MaxSource)
	if err != nil {
		return nil
	}
	return nodedconf.LintTemplate(path, text)
}

// Render expands the template in a file once, as noded would on the given node.
func Render(ctx context.Context, store *clientv3.Client, node, path string) ([]byte, error) {
	text, err := dirwatch.Read(path, render.MaxSource)
	if err != nil {
		return nil, err
	}
	return render.Expand(filepath.Base(path), text, node, templater.NewSnapshot(ctx, store))
}
