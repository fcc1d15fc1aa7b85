package succession

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/advice"
)

func TestAFailureKeepsItsLines(t *testing.T) {
	report := Report{{Name: "shop", Failure: errors.New("choose:\nID    WHY\n4f1c  the latest")}, {Name: "blog", IsBack: true}}
	want := []string{"blog is back", "shop is not back: choose:", "  ID    WHY", "  4f1c  the latest"}
	require.Equal(t, want, report.Lines(advice.Words{}))
}
