package restic

import (
	"encoding/json"
	"fmt"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// An Output collects what restic prints, up to a limit. It never fails, because restic would then block on its output.
type Output struct {
	Verb    string
	Limit   int         // in bytes
	GiveUp  func(error) // must stop restic
	Content []byte
}

func (o *Output) Write(p []byte) (int, error) {
	fits := min(len(p), o.Limit-len(o.Content))
	o.Content = append(o.Content, p[:fits]...)
	if fits < len(p) {
		o.GiveUp(fmt.Errorf("restic %s prints more than %d MiB", o.Verb, o.Limit>>20))
	}
	return len(p), nil
}

// ParseSnapshots takes the output of `restic snapshots --json`. It marks the snapshots that lack files, and leaves out none.
func ParseSnapshots(output []byte) ([]transfer.Snapshot, error) {
	var listed []transfer.ListedSnapshot
	if err := json.Unmarshal(output, &listed); err != nil {
		return nil, fmt.Errorf("cannot read restic's list of snapshots: %w", err)
	}
	return lists.Map(listed, transfer.ListedSnapshot.Checked), nil
}
