package plan

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestWhichServicesAutoUpdateOnlyReports(t *testing.T) {
	following := func(s Service) Service {
		s.AutoUpdate = "daily"
		return s
	}
	db, web, worker := following(database("1")), following(service("web", "1")), service("worker", "1")
	worker.Images = db.Images
	why := func(services ...Service) string { return state("now", services...).WhyOnlyReported(services[0]) }
	require.Empty(t, why(db, web))
	require.Empty(t, why(following(worker), db))
	require.Empty(t, why(db, service("web", "1")), "another image needs no auto-update")
	require.Empty(t, why(web, service("api", "1")), "a service that reaches no data needs no backups")
	require.Empty(t, why(web, db))
	twin := service("twin", "1")
	twin.Images = web.Images
	require.Empty(t, why(web, twin, db), "a service without data may keep its image")
	require.Equal(t, "it can migrate the data of db, and the application has no backups", why(web, service("db", "1").keeping(rows)))
	require.Equal(t, "it can migrate the data of db, and the application runs on several nodes", why(web.on("n1", "n2"), db))
	require.Equal(t, "it has data, and the application has no backups", why(following(service("db", "1").keeping(rows))))
	require.Contains(t, why(db, web.on("n2")), "several nodes")
	require.Contains(t, why(db, service("web", "1", "x-corebox", `{"noBackupFirst": true}`)), "backup-before-deploy")
	require.Equal(t, "service worker has the same image, and no auto-update", why(db, worker))
	require.Equal(t, "it is a migration", why(following(migration("1")), db))
}

func TestWhichTagsAreOnData(t *testing.T) {
	isOnData := func(group string, s Service) bool { return HasTagOnData(group, []project.Service{s.Service}, s.Tag()) }
	require.True(t, isOnData("shop", database("1")))
	require.False(t, isOnData("shop", service("web", "1")))
	require.False(t, isOnData("shop", migration("1").keeping(rows)))
	require.False(t, isOnData(project.ProxyGroup, database("1")))
	web := service("web", "1").Service
	web.AutoUpdate = "daily"
	require.True(t, HasTagOnData("shop", []project.Service{web, database("1").Service}, web.Tag()))
}

func TestOnlyATransactionRunsUnattended(t *testing.T) {
	transaction := project.Transaction{Node: "n1"}
	require.Empty(t, Plan{Transaction: transaction, Risks: []Risk{{Kind: Downtime}}}.WhyNotUnattended())
	require.NotEmpty(t, Plan{}.WhyNotUnattended())
	require.NotEmpty(t, Plan{Transaction: transaction, Refusal: errors.New("no space")}.WhyNotUnattended())
	require.NotEmpty(t, Plan{Transaction: transaction, Risks: []Risk{{Kind: ReplicationEnds}}}.WhyNotUnattended())
	require.Contains(t, Plan{Risks: []Risk{{Kind: NoWayBack, Detail: "blog uses service db too"}}}.WhyNotUnattended(), "blog uses service db too")
}
