package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

func restoring(db Service, places ...project.Data) Facts {
	f := change(list(db), list(db)).planning("n1", "db", project.Step{Data: places})
	f.Arrivals = []Arrival{{Service: "db", Origin: "a snapshot"}}
	return f
}

func TestARestoreNamesADirectoryBelowEtcThatItReplaces(t *testing.T) {
	places := []project.Data{{Name: rows, Written: true}, {Name: "/etc/db", Written: true}, {Name: "/srv/other", Written: true, ReadOnly: true}}
	db := database("1")
	require.Equal(t, rows+", /etc/db", Make(restoring(db, places...), Intent{}).Risks[0].Object)
	db.Service = projecttest.WithBackup(db.Service, project.Backup{Repository: "/backups", Dump: []string{"dump"}})
	require.Equal(t, rows, Make(restoring(db, places...), Intent{}).Risks[0].Object, "a dump is loaded beside it")
}

func TestRisksNameTheVolumesThatARenamedApplicationReallyHas(t *testing.T) {
	const former = "the volume former"
	db, adopted := database("1"), project.Data{Name: rows, RealName: former, Written: true}
	upgrade := change(list(db), list(database("2"))).planning("n1", "db", project.Step{Irreversible: "it converts", Data: []project.Data{adopted}})
	upgrade.Unsaved = map[string][]string{"db": {rows}}
	for kind, f := range map[Kind]Facts{
		DataReplaced: restoring(db, adopted),
		DataGivenUp:  change(list(db), list(db.keeping(cache))).planning("n1", "db", project.Step{Leaves: []project.Data{adopted}}),
		DataUnsaved:  upgrade,
	} {
		var objects []string
		for _, r := range Make(f, Intent{NoBackup: true}).Risks {
			if r.Kind == kind {
				objects = append(objects, r.Object)
			}
		}
		require.Equal(t, []string{former}, objects, kind)
	}
}

func TestARestoreReplacesNoExcludedVolume(t *testing.T) {
	db := service("db", "1", "volumes", `[{"type": "bind", "source": "/srv/cache", "target": "/cache"}]`, "x-corebox", `{"backupOptions": {"exclude": ["/cache"]}}`)
	db = db.keeping(rows, "/srv/cache").inheriting(project.Backup{Leaves: []string{"/srv/cache"}})
	require.Equal(t, []string{"/srv/cache"}, project.Excluded([]project.Service{db.Service}))
	f := change(list(db), list(db)).planning("n1", "db", found(rows, true)).planning("n1", "db", found("/srv/cache", true))
	f.Arrivals = []Arrival{{Service: "db", Origin: "a snapshot"}}
	require.Contains(t, Make(f, Intent{Verb: Restore}).Risks, Risk{Kind: DataReplaced, Service: "db", Object: rows, Detail: "a snapshot"})
}
