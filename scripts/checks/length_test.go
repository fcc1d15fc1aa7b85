package checks

import (
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The manual is the pages in docs, without the generated reference and the decision records.
// Words are counted as by wc -w.
func TestManualStaysShort(t *testing.T) {
	const limit = 55_000
	words := 0
	for _, page := range files(t, ".md") {
		if path.Dir(page) == "docs" && !strings.HasPrefix(page, "docs/commands") {
			words += len(strings.Fields(read(t, page)))
		}
	}
	t.Logf("the manual has %d words", words)
	require.LessOrEqual(t, words, limit, "cut what another page, --help or an error message already says")
}
