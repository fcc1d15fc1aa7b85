package save

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

func TestASnapshotWithTooFewFilesIsIncomplete(t *testing.T) {
	for summary, isComplete := range map[string]bool{
		`{"total_files_processed": 3, "total_bytes_processed": 7}`: true,
		`{"total_files_processed": 2, "total_bytes_processed": 7}`: false,
		`null`: true,
	} {
		var listed transfer.ListedSnapshot
		require.NoError(t, json.Unmarshal([]byte(`{"hostname": "shop", "tags": ["web", "by=schedule", "count=3"], "summary": `+summary+`}`), &listed))
		s := listed.Checked()
		require.Equal(t, isComplete, len(transfer.Owner{Group: "shop", Service: "web"}.Complete([]transfer.Snapshot{s})) == 1, summary)
		require.Equal(t, isComplete, s.Tag(transfer.ByTag) != "", summary)
		require.Equal(t, summary != "null", s.Bytes() == 7)
	}
}

func TestEachAttemptCopiesMore(t *testing.T) {
	const bytes, spare = 10 << 30, 1000 << 20
	b := &backup{attempts: attempts{drafts: []transfer.Snapshot{{}}, drafted: time.Now()}}
	first := b.choiceFor(&stagedCopy{}, bytes, spare)
	require.Less(t, first.Budget, int64(bytes/10))
	require.EqualValues(t, bytes, b.choiceFor(&stagedCopy{stops: true}, bytes, spare).Budget, "a second stop is worse than a copy")

	b.attempts.failed = 1
	second := b.choiceFor(&stagedCopy{}, bytes, spare)
	require.EqualValues(t, bytes, second.Budget)
	require.WithinDuration(t, b.attempts.drafted, second.Since, time.Minute)

	b.attempts.failed = maxAttempts - 1
	last := b.choiceFor(&stagedCopy{}, bytes, spare)
	require.Zero(t, last.Since)
	require.Zero(t, last.Last, "no attempt follows")
	require.Greater(t, last.Limit, second.Limit)
	require.Less(t, last.Limit, int64(spare))
}
