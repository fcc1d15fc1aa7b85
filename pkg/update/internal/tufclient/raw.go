package tufclient

import (
	"context"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// ReadUnverified returns a metadata file or manifest as the FIRST mirror serves it. It is for
// package release, which verifies what it compares or copies. A missing file is fs.ErrNotExist.
func (c *Client) ReadUnverified(ctx context.Context, name string) ([]byte, error) {
	return read(ctx, c.sources[0], name, max(maxTargets, manifest.MaxSize))
}
