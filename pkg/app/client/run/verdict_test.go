package run

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

func failingBy(kinds ...finding.Kind) (v verdict) {
	for _, kind := range kinds {
		v.failures = append(v.failures, finding.Finding{Kind: kind})
	}
	return v
}

func TestTheWaitForASiteEndsWithTheTimeout(t *testing.T) {
	const timeout = 30 * time.Second
	require.Equal(t, timeout, failingBy(finding.Site).limit(timeout))
	require.Equal(t, certificatePatience, failingBy(finding.Site, finding.Domain).limit(timeout))
	require.Equal(t, certificatePatience, verdict{isPending: true}.limit(timeout))
}

func TestNoWayBackIsAdvisedForAWrongDNSRecord(t *testing.T) {
	var c facts.Change
	c.Intent.Secret = "token"
	require.Empty(t, wayBack(&c, plan.Plan{}, failingBy(finding.Records)))
	require.Contains(t, wayBack(&c, plan.Plan{}, failingBy(finding.Records, finding.Site)), "goes back")
}
