package restic

import (
	"cmp"
)

// A Summary is a line of `restic backup --json`.
type Summary struct {
	Type string `json:"message_type"`

	// The type "status" has these.
	Seconds   int64  `json:"seconds_elapsed"`
	BytesDone uint64 `json:"bytes_done"`

	// The type "summary" has these.
	ID     string `json:"snapshot_id"`
	Bytes  int64  `json:"total_bytes_processed"`
	Added  int64  `json:"data_added"`
	Packed int64  `json:"data_added_packed"` // since version 0.17
}

// Stored returns by how many bytes the repository has grown.
func (m Summary) Stored() int64 { return cmp.Or(m.Packed, m.Added) }
