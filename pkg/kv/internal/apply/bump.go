package apply

import (
	"encoding/binary"

	"github.com/corebox-os/corebox/pkg/kv/backend"
)

// Bump adds to a batch what raises the revision of the stopped store b by bump, and compacts its
// history. With a bump of 0 it only ends a compaction that etcd had begun. The new revision is in
// the batch alone, so the machine must apply nothing afterwards.
func (m *Machine) Bump(b *backend.Backend, batch *backend.Batch, bump int64) error {
	view := m.Store.View()
	rev := int64(0)
	if scheduled := b.Get(backend.Meta, backend.MetaScheduledCompact); len(scheduled) >= 8 {
		rev = int64(binary.BigEndian.Uint64(scheduled))
	}
	if bump > 0 {
		rev = view.Rev
	}
	if rev > view.Compacted {
		gone, err := m.Store.Compact(rev)
		if err != nil {
			return err
		}
		for _, v := range gone {
			batch.DeleteVersion(v)
		}
	}
	if bump > 0 {
		deletions, _ := m.Store.View().Changes(rev) // no watch can start there any more
		for _, v := range deletions {
			if v.Deleted() {
				batch.DeleteVersion(v)
			}
		}
		rev += bump
		batch.Put(backend.Keys, backend.Revision(rev, 0, false), nil) // etcd's mark: a change of no key
	}
	if rev > view.Compacted {
		compacted := backend.Revision(rev, 0, false)
		batch.Put(backend.Meta, []byte(backend.MetaScheduledCompact), compacted)
		batch.Put(backend.Meta, []byte(backend.MetaFinishedCompact), compacted)
	}
	return nil
}
