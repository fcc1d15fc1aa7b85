package server

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	bolt "go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/update/internal/omaha"
)

func TestOnlyNodesWithTheTokenHaltARollout(t *testing.T) {
	f := newFixture(t, Config{})
	f.admin(`PATCH groups/stable {"maxFailures":1}`, 200, "")
	f.check(f.node("real"), "offer 2.0.0")
	require.Empty(t, f.status().Warnings)
	for _, id := range []string{"invented", "real"} {
		for _, kind := range []omaha.Kind{omaha.Failed, omaha.Installed} {
			f.check(f.stranger(id), "offer 2.0.0")
			f.report(f.stranger(id), kind, "")
		}
	}
	f.pass(7 * time.Hour) // silence after an installation is a failure too
	f.check(f.node("real"), "offer 2.0.0")
	f.admin("GET nodes", 200, `"total":1`)
	f.admin("GET failures", 200, "[]")
	require.Contains(t, f.status().Warnings, tokenlessWarning)
	f.pass(24 * time.Hour)
	require.NotContains(t, f.status().Warnings, tokenlessWarning)

	config, token := f.config, f.config.NodeToken
	config.NodeToken = ""
	f.crash()
	f.start(config)
	require.Equal(t, token, f.config.NodeToken)
	f.report(f.node("real"), omaha.Failed, "")
	f.check(f.stranger("invented"), "is halted")
}

func TestNodesRecordedWithoutATokenCountUntilTheyHaveIt(t *testing.T) {
	f := newFixture(t, Config{})
	f.admin(`PATCH groups/stable {"maxFailures":1}`, 200, "")
	for _, id := range []string{"unchanged", "changed"} {
		record := `{"id":"` + id + `","group":"stable","version":"1.0.0","state":"idle","offered":"2.0.0"}`
		f.must(f.store.db.Update(func(tx *bolt.Tx) error { return tx.Bucket([]byte(nodesBucket)).Put([]byte(id), []byte(record)) }))
	}
	f.crash()
	f.start(f.config)
	f.check(f.node("changed"), "offer 2.0.0")
	f.report(f.stranger("changed"), omaha.Failed, "")
	f.check(f.stranger("unchanged"), "offer 2.0.0")
	f.report(f.stranger("unchanged"), omaha.Failed, "")
	f.check(f.node("changed"), "is halted")
}
