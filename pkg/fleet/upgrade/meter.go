package upgrade

import (
	"context"
	"io"
	"sync"

	"github.com/corebox-os/corebox/pkg/base/progress"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
)

// A meter shows how many bytes were written to it.
type meter struct {
	node  string
	total int64

	mu   sync.Mutex
	line *progress.Line
	done int64
}

func (m *meter) Write(p []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.done += int64(len(p))
	m.line.Show(m.node, m.done, m.total)
	return len(p), nil
}

// stop erases the line for good, because a request that has failed may still be reading its body.
func (m *meter) stop() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.line.Clear()
	m.line = nil
}

// metered shows how much of a bundle has gone to a node. The bars of a batch would overwrite each other.
func (c *command) metered(bundles signer, order upgrades.Order) func(context.Context, string, upgrades.Bundle) (io.ReadCloser, error) {
	return func(_ context.Context, node string, b upgrades.Bundle) (io.ReadCloser, error) {
		file, err := bundles.open(b)
		if err != nil || order.Strategy.Batch.Number > 0 {
			return file, err
		}
		return meteredFile{file, &meter{line: c.Progress, node: node, total: b.Size}}, nil
	}
}

type meteredFile struct {
	io.ReadCloser
	sent *meter
}

func (f meteredFile) Read(p []byte) (int, error) { return io.TeeReader(f.ReadCloser, f.sent).Read(p) }

func (f meteredFile) Close() error {
	f.sent.stop()
	return f.ReadCloser.Close()
}
