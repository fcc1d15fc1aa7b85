package shipping

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

func TestTheReceiptOfAFileFromAnArchiveIsReadAsRelease080StoresIt(t *testing.T) {
	local := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	require.NoError(t, os.MkdirAll(local.Path(), 0o700))
	require.NoError(t, os.WriteFile(local.Path(receiptFile), []byte(`{"a": "1 archived", "b": "2"}`), 0o600))
	l, err := readLedger(local)
	require.NoError(t, err)
	require.Equal(t, map[string]string{"a": "1", "b": "2"}, l.delivered)
}
