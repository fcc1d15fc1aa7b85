package shipping

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestOnlyTheReceiptOfAFileFromAnArchiveIsMarked(t *testing.T) {
	l := &ledger{local: project.Local{Root: t.TempDir(), Group: "shop"}, archived: map[string]bool{"a": true}}
	require.NoError(t, os.MkdirAll(l.local.Path(project.FilesDir), 0o700))
	require.NoError(t, l.store(map[string]string{"a": "1", "b": "2"}))
	stored, err := os.ReadFile(l.local.Path(receiptFile))
	require.NoError(t, err)
	require.JSONEq(t, `{"a": "1 archived", "b": "2"}`, string(stored))
}
