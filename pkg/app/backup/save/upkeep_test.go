package save

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/runs"
)

func dueForExpiry() *sharedRepository { return &sharedRepository{upkeep: upkeep{needsExpiry: true}} }

func TestWhichUpkeepABackupNeeds(t *testing.T) {
	now := time.Now()
	recent, old := now.Add(-5*time.Hour), now.Add(-25*time.Hour)
	for name, c := range map[string]struct {
		by, failure      string
		checked, expired time.Time
		checks, expires  bool
	}{
		"an ordinary run":                  {transfer.BySchedule, "", recent, recent, false, false},
		"an operator's":                    {transfer.ByOperator, "", recent, recent, true, false},
		"after a day":                      {transfer.ByOperator, "", old, old, true, true},
		"after release 0.7.0":              {transfer.BySchedule, "", time.Time{}, time.Time{}, true, true},
		"another service has found damage": {transfer.BySchedule, "", time.Time{}, recent, true, false},
		"a restore has found damage":       {transfer.BySchedule, restic.ErrDamaged.Error(), recent, recent, true, false},
		"before an upgrade":                {transfer.ByDeploy, "", now, old, true, false},
		"retention relies on a check":      {transfer.BySchedule, "", recent, old, true, true},
		"another node has just checked":    {transfer.BySchedule, "", now, old, false, true},
	} {
		r, _, _ := backuptest.NewRepository(t)
		r.Settings.Schedule = "0 * * * *"
		b := &backup{op: r.Op, repo: r, shared: &sharedRepository{}, last: runs.Record{Failure: c.failure, Expired: c.expired}}
		b.shared.Checked = c.checked
		b.planUpkeep(transfer.Backup{By: c.by})
		require.Equal(t, []bool{c.checks, c.expires}, []bool{b.shared.needsCheck, b.shared.needsExpiry}, name)
	}
}

func TestTheParentIsTheServicesOwn(t *testing.T) {
	r, _, _ := backuptest.NewRepository(t)
	s := backuptest.SnapshotOf("new", 9)
	s.Paths = slices.Sorted(slices.Values(s.Paths))
	otherPaths, ofWeb := backuptest.SnapshotOf("other", 2), backuptest.SnapshotOf("web", 3)
	otherPaths.Paths, ofWeb.Tags[0] = []string{transfer.DumpPath}, "web"
	shared := &sharedRepository{}
	options := func(isSuspect bool, earlier ...transfer.Snapshot) string {
		return strings.Join((&backup{op: r.Op, repo: r, shared: shared, earlier: earlier, isSuspect: isSuspect}).optionsFor(s), " ")
	}
	require.Equal(t, "--time 2026-01-09 00:00:00.000000000 --parent same", options(false, backuptest.SnapshotOf("same", 1), otherPaths, ofWeb))
	require.Contains(t, options(false, otherPaths, ofWeb), "--parent other")
	require.Contains(t, options(false, ofWeb), "--force")
	require.Contains(t, options(true, backuptest.SnapshotOf("same", 1)), "--force")
	shared.Serial = 1
	require.Contains(t, options(false, backuptest.SnapshotOf("same", 1)), "--force", "the last check has failed")
}
