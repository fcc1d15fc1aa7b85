package project

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// writerOf returns a service that mounts some volumes at /NAME, or their subpaths at /NAME/SUBPATH.
func writerOf(name string, tasks Tasks, volumes ...string) Service {
	s := Service{Name: name, Definition: Definition{}, Resources: Resources{"volumes": {}}}
	var mounts []string
	for _, place := range volumes {
		volume, subpath, _ := strings.Cut(place, "/")
		mounts = append(mounts, fmt.Sprintf(`{"type": "volume", "source": %q, "target": "/%s", "volume": {"subpath": %q}}`, volume, place, subpath))
		s.Resources["volumes"][volume] = fmt.Appendf(nil, `{"name": %q}`, volume)
		s.Data = append(s.Data, volumePrefix+volume)
	}
	s.Definition["volumes"] = json.RawMessage("[" + strings.Join(mounts, ",") + "]")
	s.DeclaredTasks = tasks
	return s
}

func saversOf(services []Service, data string) (names []string) {
	for _, s := range services {
		if s.Tasks().Backup != nil && slices.Contains(s.SavedData(), data) {
			names = append(names, s.Name)
		}
	}
	return names
}

func TestAllDataIsSavedUnlessItsProjectOptsOut(t *testing.T) {
	random, setting := rand.New(rand.NewPCG(need.Seed(t), 0)), &ClusterBackup{Backup: Backup{Schedule: "daily", Repository: "/nas"}}
	for range 300 {
		var services []Service
		isWanted, isExcluded, isDeclared := map[string]bool{}, map[string]bool{}, map[string]bool{}
		for i := range 1 + random.IntN(4) {
			volumes := []string{string(rune('a' + random.IntN(3))), string(rune('d' + random.IntN(2)))}
			kinds := []Tasks{
				{}, {}, {Job: &Job{Schedule: "daily"}}, {Backup: &Backup{Repository: "/own"}}, {BackupOptions: &BackupOptions{IsOff: true}},
				{BackupOptions: &BackupOptions{Live: true}}, {BackupOptions: &BackupOptions{Exclude: []string{"/" + volumes[0]}}},
			}
			s := writerOf(fmt.Sprint("s", i), kinds[random.IntN(len(kinds))], volumes...)
			for at, data := range s.Data {
				isWanted[data] = isWanted[data] || !s.BackupOptions().IsOff
				isExcluded[data] = isExcluded[data] || at == 0 && len(s.BackupOptions().Exclude) > 0
				isDeclared[data] = isDeclared[data] || s.Tasks().Backup != nil
			}
			if random.IntN(4) == 0 {
				s = s.Stop()
			}
			services = append(services, s)
		}
		all := Inherit("shop", services, setting)
		for data := range isWanted {
			savers := saversOf(all, data)
			require.Equal(t, isDeclared[data] || isWanted[data] && !isExcluded[data], len(savers) > 0, data)
			if isDeclared[data] {
				require.Equal(t, saversOf(services, data), savers, "a service's own backups win")
			}
		}
		for i, s := range all {
			before, _ := json.Marshal(services[i].Start().Stop())
			after, _ := json.Marshal(s.Start().Stop())
			require.JSONEq(t, string(before), string(after), "no revision may have the setting")
		}
	}
}

func TestABorrowerLeavesAVolumeToItsLender(t *testing.T) {
	lender, borrower := writerOf("seed", Tasks{}, "a"), writerOf("web", Tasks{})
	lender.Once, borrower.Data = true, lender.Data
	require.Equal(t, []string{"seed"}, saversOf(Inherit("shop", []Service{lender, borrower}, &ClusterBackup{}), lender.Data[0]))
}

func TestAServiceThatMaySaveOnlyAPartOfAVolumeTakesItFromNoOther(t *testing.T) {
	const shared = volumePrefix + "a"
	withDump := Tasks{BackupOptions: &BackupOptions{Dump: []string{"dump"}}}
	for _, first := range []Service{
		writerOf("first", Tasks{BackupOptions: &BackupOptions{Live: true}}, "a/one"),
		writerOf("first", Tasks{Backup: &Backup{Repository: "/own"}}, "a/one"),
		writerOf("first", withDump, "a", "b"),
		writerOf("first", Tasks{Backup: &Backup{Dump: []string{"dump"}}}, "a", "b"),
	} {
		require.Equal(t, []string{"first", "web"}, saversOf(Inherit("shop", []Service{first, writerOf("web", Tasks{}, "a/two")}, &ClusterBackup{}), shared))
	}
	all := Inherit("shop", []Service{writerOf("db", withDump, "a"), writerOf("sidecar", Tasks{}, "a")}, &ClusterBackup{})
	require.Equal(t, []string{"db"}, saversOf(all, shared))
}

func TestAnExcludedSubpathLeavesTheRestOfItsVolume(t *testing.T) {
	web := writerOf("web", Tasks{BackupOptions: &BackupOptions{Exclude: []string{"/a/cache"}}}, "a/cache", "a/uploads")
	web = Inherit("shop", []Service{web}, &ClusterBackup{})[0]
	require.NotNil(t, web.Inherited)
	require.Equal(t, []string{web.PlaceAt("/a/cache")}, web.Inherited.Leaves)
}

func TestBackupsGoOnWhileAnyWriterRuns(t *testing.T) {
	worker := writerOf("worker", Tasks{BackupOptions: &BackupOptions{Stops: true}}, "a").Stop()
	scheduleBeside := func(other Service) string {
		return Inherit("shop", []Service{worker, other}, &ClusterBackup{Backup: Backup{Schedule: "daily"}})[0].Tasks().When()
	}
	require.Equal(t, "daily", scheduleBeside(writerOf("web", Tasks{}, "a")))
	require.Equal(t, "daily", scheduleBeside(writerOf("report", Tasks{Job: &Job{Schedule: "hourly"}}, "a")))
	require.Empty(t, scheduleBeside(writerOf("web", Tasks{}, "a").Stop()))
	require.Empty(t, scheduleBeside(writerOf("web", Tasks{}, "b")))
}

func TestEachApplicationHasItsRepositoryAndPassword(t *testing.T) {
	for destination, want := range map[string]string{
		"/nas": "/nas/shop", "s3:https://host/bucket/": "s3:https://host/bucket/shop", "b2:bucket": "b2:bucket:shop", "b2:bucket:dir": "b2:bucket:dir/shop",
		"gs:bucket": "gs:bucket:/shop", "azure:box:/": "azure:box:/shop", "sftp:me@nas:": "sftp:me@nas:shop", "rclone:remote:": "rclone:remote:shop",
	} {
		require.Equal(t, want, ClusterBackup{Backup: Backup{Repository: destination}}.For("shop").Repository)
	}
	setting := ClusterBackup{Backup: Backup{Repository: "rest:https://me:s3cret@host/", Environment: map[string]string{"KEY": "s3cret"}, Files: map[string][]byte{"/key": {1}}}, Password: "key"}
	const byOpenSSL = "f7bc83f430538424b13298e6aa6fb143ef4d59a14946175997479dbc2d1a3cd8"
	require.Equal(t, byOpenSSL, setting.For("The quick brown fox jumps over the lazy dog").Environment[PasswordVariable])
	require.NotContains(t, setting.Environment, PasswordVariable)
	require.Equal(t, ClusterBackup{Backup: Backup{Repository: "rest:https://***@host/"}}, setting.Public())
}
