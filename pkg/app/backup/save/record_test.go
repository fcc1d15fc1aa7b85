package save

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/schedule"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/runs"
)

// runOf returns the backups of db and web before their uploads.
func runOf(r *repository.Repository) (db, web *backup) {
	run := &backupRun{request: transfer.Backup{Run: "r"}}
	shared := &sharedRepository{}
	for _, name := range []string{"db", "web"} {
		own := *r
		own.Service.Name = name
		task := &schedule.Task{Task: runs.Task{Group: "shop", Service: name}, NodeName: "n1"}
		run.all = append(run.all, &backup{op: r.Op, repo: &own, task: task, run: run, shared: shared, capture: capture{point: "p"}})
	}
	return run.all[0], run.all[1]
}

func (b *backup) pretendUpload() (record string) {
	record = strings.Join(b.recordForUpload(), " ")
	b.snapshot = backuptest.Tagged(b.task.Service, b.task.Service+" point=p "+record)
	return record
}

func TestTheRecordGoesWithTheLastSnapshot(t *testing.T) {
	r, e, _ := backuptest.NewRepository(t)
	db, web := runOf(r)
	require.Empty(t, db.pretendUpload(), "web is still to come")
	require.Equal(t, "record=n1 has=db:p has=web:p", web.pretendUpload())
	seal(t.Context(), db.run)
	db, web = runOf(r)
	web.pretendUpload()
	db.pretendUpload()
	seal(t.Context(), db.run)
	require.Empty(t, e.Commands, "it costs no start of restic, in either order")
}

func TestAFailureCostsTheOthersNoBackup(t *testing.T) {
	for _, hasOwnRepository := range []bool{false, true} {
		r, e, _ := backuptest.NewRepository(t)
		db, web := runOf(r)
		if hasOwnRepository {
			web.shared = &sharedRepository{}
		}
		require.Equal(t, hasOwnRepository, db.pretendUpload() == "record=n1 has=db:p lacks=web:follows")
		web.failure = errors.New("its dump has failed")
		e.Snapshots = []transfer.Snapshot{{ID: "copy", Original: "db"}}
		seal(t.Context(), db.run)
		require.NoError(t, db.failure)
		require.Equal(t, "tag --set db,point=p,record=n1,has=db:p,lacks=web:failed db", e.Commands[0])
	}
}

func TestTheRecordOnAFailedSnapshotIsReplaced(t *testing.T) {
	r, e, _ := backuptest.NewRepository(t)
	db, web := runOf(r)
	db.pretendUpload()
	require.NotEmpty(t, web.pretendUpload())
	web.failure = errors.New("it lacks files")
	seal(t.Context(), db.run)
	require.Contains(t, e.Commands, "tag --set db,point=p,record=n1,has=db:p,lacks=web:failed db")
}

func TestASnapshotWithoutARecordIsNoSuccess(t *testing.T) {
	r, _, _ := backuptest.NewRepository(t) // whose restic tags nothing
	db, web := runOf(r)
	db.pretendUpload()
	web.failure = errors.New("its dump has failed")
	seal(t.Context(), db.run)
	require.ErrorContains(t, db.failure, "record cannot be written")
}

func TestARecordThatFollowsTheUploadsIsWrittenOnceForAll(t *testing.T) {
	for _, canTag := range []bool{true, false} {
		r, e, _ := backuptest.NewRepository(t)
		db, web := runOf(r)
		db.capture.inodes = map[string]uint64{"/backup/data": 2}
		require.Empty(t, db.pretendUpload())
		require.Empty(t, web.pretendUpload(), "the files of db may yet turn out to have changed")
		if canTag {
			e.Snapshots = []transfer.Snapshot{{ID: "copy", Original: "web"}}
		}
		seal(t.Context(), db.run)
		require.Equal(t, "tag --set web,point=p,record=n1,has=db:p,has=web:p web", e.Commands[0])
		require.NotContains(t, strings.Join(e.Commands, "\n"), "--set db")
		require.Equal(t, canTag, db.failure == nil)
	}
}

func TestAllRepositoriesOfARunGetOneNumber(t *testing.T) {
	r, _, _ := backuptest.NewRepository(t)
	db, web := runOf(r)
	web.shared = &sharedRepository{history: backupset.History{{Number: 40}}}
	db.run.repositories, db.run.counter = map[string]*sharedRepository{"db": db.shared, "web": web.shared}, backupset.ID{Number: 7}
	require.Equal(t, backupset.ID{Number: 41, Run: "r"}, db.takeNumber())
	require.Equal(t, db.takeNumber(), web.takeNumber())
}
