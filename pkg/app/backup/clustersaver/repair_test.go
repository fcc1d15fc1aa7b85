//go:build !client

package clustersaver

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

func TestOnlyTheOwnerWhoWasToldSoGetsARepair(t *testing.T) {
	for code, repairs := range map[errcode.Code]bool{errcode.NeedsRepair: true, errcode.Other: false} {
		f := newFixture(t)
		f.reply = func(context.Context) (transfer.Reply, error) {
			return transfer.Reply{Failures: map[string]string{savedcluster.Tag: "it has failed"}, Code: code}, nil
		}
		require.NotEmpty(t, f.after(0))
		require.NotEmpty(t, f.after(2*firstRetry))
		f.set("s3:again", true)
		require.Equal(t, transfer.ByOperator, f.after(0))
		require.Equal(t, []bool{false, false, repairs}, []bool{f.saves[0].Repairs, f.saves[1].Repairs, f.saves[2].Repairs})
	}
}

func TestAnAppendOnlyDestinationIsRecordedAndNoProblem(t *testing.T) {
	f := newFixture(t)
	f.reply = func(context.Context) (transfer.Reply, error) {
		return transfer.Reply{Snapshots: []transfer.Snapshot{{ID: "id", Time: f.last().Time}}, KeepsExpired: true}, nil
	}
	require.NotEmpty(t, f.after(0))
	require.Empty(t, f.findings)
	v, err := look(t.Context(), f.Store)
	require.NoError(t, err)
	require.True(t, v.Records[f.Node].KeepsExpired)
}
