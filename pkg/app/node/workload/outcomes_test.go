package workload

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

func TestALateOutcomeIsAWarningForADay(t *testing.T) {
	const sentence = `the node cannot tell who has changed "/srv/in/report"`
	locals, wants := []projectdir.Local{{Root: t.TempDir(), Group: "shop"}}, []condition.Want{{Group: "shop", Service: "web"}}
	require.Empty(t, lateOutcomes(locals, wants, time.Now()))
	require.NoError(t, os.MkdirAll(locals[0].Path(), 0o700))
	require.NoError(t, entrance.SetLateOutcome(locals[0], sentence))

	subject := finding.Subject{Application: "shop", Name: "shop"}
	want := []finding.Finding{{Kind: "failed upgrade", Subject: subject, Severity: finding.Warning, Cause: sentence}}
	require.Equal(t, want, lateOutcomes(locals, wants, time.Now()))
	require.Empty(t, lateOutcomes(locals, wants, time.Now().Add(25*time.Hour)))
	require.Empty(t, lateOutcomes(locals, nil, time.Now()), "it was removed")
}
