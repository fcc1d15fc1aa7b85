package plan

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

// A loss is a cluster of two nodes, each of whose groups was saved at revision 3, and the node that gets them.
type loss struct {
	LostCluster
	to Successor
	t  *testing.T
}

func deployedAt() time.Time { return time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC) }

func newLoss(t *testing.T) *loss {
	return &loss{t: t, to: Successor{Name: "new", Architecture: "amd64"}, LostCluster: LostCluster{
		ID: "old", Listings: map[string]SnapshotList{}, Backups: project.ClusterBackup{Backup: project.Backup{Repository: "/backups"}},
		Nodes: []LostNode{
			{Name: "n1", Architecture: "amd64", Labels: registry.Labels{"role": "web", "zone": "a"}, IsReplica: true},
			{Name: "n2", Architecture: "amd64", Labels: registry.Labels{"role": "db", "canary": "yes"}},
		},
		Clash: func(a, b SavedGroup) string {
			if string(a.Document) == string(b.Document) {
				return "both write one file"
			}
			return ""
		},
	}}
}

func (l *loss) selector(text string) rollout.Selector {
	s, err := rollout.ParseSelector(text)
	require.NoError(l.t, err)
	return s
}

// app adds an application. Each service has the one node of its Nodes.
func (l *loss) app(name, selector string, services ...Service) *SavedGroup {
	g := SavedGroup{Name: name, Definitions: map[string][]byte{}, Revision: rollout.Revision{Number: 3, Time: deployedAt(), Selector: l.selector(selector)}}
	m := project.Manifest{Compose: project.Format}
	for _, s := range services {
		e := project.Entry{DefinitionID: s.Name, Placement: project.Placement{Name: s.Name, After: s.After, DataNode: project.DataNode{Node: s.Nodes[0]}}}
		if s.Nodes[0] == "n2" && selector == "" {
			e.Constraints = l.selector("role=db")
		}
		plain, err := json.Marshal(s.Service)
		require.NoError(l.t, err)
		g.Definitions[s.Name], m.Services = project.Pack(plain), append(m.Services, e)
	}
	g.Document = m.Encode()
	l.Groups = append(l.Groups, g)
	return &l.Groups[len(l.Groups)-1]
}

func (l *loss) config(name, selector, text string) {
	l.Groups = append(l.Groups, SavedGroup{Name: name, Document: []byte(text), Revision: rollout.Revision{Selector: l.selector(selector)}})
}

// save adds a snapshot, some hours after the deploy. It has /data unless a further word begins with a slash; the others are tags.
func (l *loss) save(id, group, service string, hours, revision int, words ...string) {
	s := transfer.Snapshot{ID: id, Group: group, Time: deployedAt().Add(time.Duration(hours) * time.Hour)}
	s.Tags = []string{service, transfer.ClusterTag + "old", fmt.Sprint(transfer.RevisionTag, revision)}
	for _, word := range words {
		if target, isPath := strings.CutPrefix(word, "/"); isPath {
			s.Paths = append(s.Paths, transfer.FilesPath+target)
		} else {
			s.Tags = append(s.Tags, word)
		}
	}
	if s.Paths == nil {
		s.Paths = []string{transfer.FilesPath + "data"}
	}
	l.Listings[group] = SnapshotList{Snapshots: append(l.Listings[group].Snapshots, s)}
}

func (l *loss) plan() Recovery {
	c, err := PlanRecovery(l.LostCluster, l.to)
	require.NoError(l.t, err)
	return c
}

// mounting gives a service volumes. Each pair is a volume's name and its target.
func (s Service) mounting(pairs ...string) Service {
	var entries []string
	for i := 0; i < len(pairs); i += 2 {
		entries = append(entries, fmt.Sprintf(`{"type":"volume","source":%q,"target":%q}`, pairs[i], pairs[i+1]))
		projecttest.SetVolume(&s.Service, pairs[i], fmt.Appendf(nil, `{"name":%q}`, pairs[i]))
		s.Data = append(s.Data, "the volume "+pairs[i])
	}
	projecttest.Set(&s.Service, "volumes", []byte("["+strings.Join(entries, ",")+"]"))
	return s
}

func (s Service) claiming(claims ...string) Service {
	s.Claims = claims
	return s
}

func storeWith(volume string) Service { return service("db", "1").mounting(volume, "/data") }

// Left names the groups that stay away.
func (c Recovery) Left() (names []string) {
	for _, r := range c.Groups {
		if r.Obstacle != "" {
			names = append(names, r.Name)
		}
	}
	return names
}

func orderOf(c Recovery) (names []string) {
	for _, r := range c.Groups {
		names = append(names, r.Name)
	}
	return names
}

func sourcesOf(r *GroupRecovery) (ids []string) {
	for _, from := range r.Sources {
		ids = append(ids, from.ID)
	}
	return ids
}

func TestARecoveryFitsSeveralNodesOnOne(t *testing.T) {
	l := newLoss(t)
	l.app("named", "corebox.io/name=n1", service("web", "1"))
	l.app("stable", "!canary,role=web", service("web", "1"))
	l.app("front", "role=web,zone=a", service("web", "1"))
	l.app("wide", "", service("web", "1"), service("worker", "1").on("n2"))
	l.config("tuning", "role=db", "a")
	l.config("unused", "role=gpu", "b")
	l.Secrets = map[string]rollout.Selector{"all": nil, "web": l.selector("role=web"), "db": l.selector("role=db"), "none": l.selector("role=gpu")}
	l.app("z", "role=web", service("web", "1"))
	c := l.plan()

	require.Equal(t, registry.Labels{"role": "web", "zone": "a", RestoredLabel: "true"}, c.Labels)
	require.Equal(t, []string{"db"}, c.Reselected)
	require.Empty(t, c.Left())
	require.Equal(t, []string{"tuning", "unused", "front", "named", "stable", "wide", "z"}, orderOf(c))
	for name, want := range map[string]string{
		"named": "corebox.io/name=new", "stable": "!canary,role=web", "front": "role=web,zone=a", "wide": "", "tuning": "corebox.io/name=new", "unused": "role=gpu",
	} {
		require.Equal(t, want, c.Find(name).Selector.String(), name)
	}
	require.Equal(t, []string{"worker"}, c.Find("wide").Pinned)
	require.True(t, c.Find("unused").IsIdle)
	require.Contains(t, strings.Join(c.Notes(), "\n"), `tuning: new stands in for its selector "role=db"`)

	delete(l.Secrets, "web")
	require.Empty(t, l.plan().Reselected, "the labels of n2 come first")
	l.to.Name = "n1"
	require.Equal(t, "web", l.plan().Labels["role"], "a corebox.yaml would give it that")

	l.to.IsRehearsal = true
	require.Nil(t, l.plan().Find("tuning"))
	require.Contains(t, strings.Join(l.plan().Notes(), "\n"), "cannot confine their units: tuning, unused")
}

func TestANodeTakesOnlyOnePlace(t *testing.T) {
	l := newLoss(t)
	l.to.Name, l.to.TakesOnePlace = "n1", true
	l.app("shop", "", service("web", "1").mounting("files", "/data"), service("db", "1").mounting("rows", "/data", "later", "/later").on("n2"))
	l.app("blog", "role=db", storeWith("posts").on("n2"))
	l.config("tuning", "role=db", "same")
	l.config("front", "role=web", "same")
	l.Secrets = map[string]rollout.Selector{"db": l.selector("role=db")}
	l.save("web", "shop", "web", 1, 3)
	l.save("db", "shop", "db", 1, 3)
	c := l.plan()

	require.Equal(t, registry.Labels{"role": "web", "zone": "a"}, c.Labels)
	require.Empty(t, c.Reselected)
	require.Empty(t, c.Left(), "what the others lack is for their replacement")
	require.Equal(t, []registry.Node{{Name: "n2", ID: "lost-n2", Labels: l.Nodes[1].Labels}}, c.Others)
	require.Equal(t, [][]string{
		{"front", "config for nodes", "none", "comes back"},
		{"tuning", "config for nodes", "none", "is left to n2"},
		{"blog", "application", "on a lost node", "is left to n2"},
		{"shop", "application", "2 hours old (2026-05-01T13:00:00Z); on a lost node", "comes back in part, and the rest is left to n2"},
	}, c.Rows(deployedAt().Add(3 * time.Hour))[1:])

	shop := c.Find("shop")
	require.Equal(t, []string{"web"}, sourcesOf(shop))
	require.Equal(t, []string{"web"}, shop.Pinned, "n2 matches it too")
	require.Equal(t, "lost-n2", shop.LostDebts["db"].Loss)
	record := shop.LostBackups[runs.Task{Group: "shop", Service: "db"}]
	require.True(t, record.Has("/backups/shop", "the volume rows", nil))
	require.False(t, record.Has("/backups/shop", "the volume later", nil), "it would start empty unasked")

	for _, choice := range []string{"blog", "shop/db"} {
		l.to.EmptyVolumes = []string{choice}
		_, err := PlanRecovery(l.LostCluster, l.to)
		require.ErrorContains(t, err, choice+" was not on n1")
	}
	l.to.Name = "n3"
	_, err := PlanRecovery(l.LostCluster, l.to)
	require.ErrorContains(t, err, `has no node "n3", but n1 n2`)
}

func TestARecoveryNamesWhatCannotShareANode(t *testing.T) {
	const port = "port 8080/tcp"
	web, private := service("web", "1").claiming(port), service("web", "1").claiming(project.PrivateClaim(5432, "tcp"))
	built := service("web", "1")
	built.Images[0].Blobs = []project.Blob{{Digest: "a"}}
	for name, c := range map[string]struct {
		setUp func(*loss)
		want  string // the obstacle of b
	}{
		"a port":         {func(l *loss) { l.app("a", "", web); l.app("b", "", web.on("n2")) }, "its service web and service web of a would both need the " + port},
		"a private port": {func(l *loss) { l.app("a", "", private); l.app("b", "", private.on("n2")) }, ""},
		"a stopped port": {func(l *loss) { l.app("a", "", web.stopped()); l.app("b", "", web.on("n2")) }, ""},
		"its own port":   {func(l *loss) { l.app("b", "", web, service("api", "1").claiming(port).on("n2")) }, "would both need the " + port},
		"a volume": {func(l *loss) {
			l.app("a", "", storeWith("rows"))
			l.app("b", "", storeWith("rows").on("n2"))
			l.to.EmptyVolumes = []string{"a", "b"}
		}, "have had different data in the volume rows"},
		"a name": {func(l *loss) {
			client := service("web", "1", "environment", `{"DB_HOST":"db"}`).joining("common")
			l.app("a", "", service("db", "1").keeping(rows).joining("common"), client)
			l.app("b", "", service("db", "1").keeping(cache).joining("common").on("n2"))
			l.to.EmptyVolumes = []string{"a", "b"}
		}, "the name db would lead a client"},
		"a copy": {func(l *loss) {
			l.app("a", "", service("one", "1").joining("common"))
			l.app("b", "", service("two", "1").joining("common").on("n2")).CopyOf = "a"
		}, "would meet on the network common"},
		"configs":            {func(l *loss) { l.config("a", "role=web", "same"); l.config("b", "role=db", "same") }, "conflict with group a (both write one file)"},
		"a built image":      {func(l *loss) { l.app("b", "", built); l.to.Architecture = "arm64" }, "is for amd64, and new has arm64"},
		"a registry's image": {func(l *loss) { l.app("b", "", web); l.to.Architecture = "arm64" }, ""},
		"a port of a group that is back": {func(l *loss) {
			l.app("c", "", web)
			l.app("b", "", web.on("n2"))
			l.to.Back = map[string]bool{"c": true}
		}, "service web of c"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLoss(t)
			c.setUp(l)
			p := l.plan()
			if c.want == "" {
				require.Empty(t, p.Left())
				return
			}
			require.Equal(t, []string{"b"}, p.Left())
			require.Contains(t, p.Find("b").Obstacle, c.want)
			require.Regexp(t, "'appctl restore'|run this command again", p.Find("b").Obstacle)
		})
	}
}

func TestARecoveryStartsNothingEmptyUnasked(t *testing.T) {
	for name, c := range map[string]struct {
		setUp func(*loss)
		want  string
	}{
		"no snapshot":         {func(*loss) {}, "no backup has the volume rows, the volume files (service db)"},
		"an incomplete one":   {func(l *loss) { l.save("1", "shop", "db", 1, 3, "/data", "/files", "state=incomplete") }, "no backup has the volume rows"},
		"another service's":   {func(l *loss) { l.save("1", "shop", "web", 1, 3, "/data", "/files") }, "no backup has the volume rows"},
		"a later volume":      {func(l *loss) { l.save("1", "shop", "db", -1, 2) }, "no backup has the volume files (service db)"},
		"an unreadable store": {func(l *loss) { l.Listings["shop"] = SnapshotList{Err: errors.New("it is away")} }, "it is away"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLoss(t)
			l.app("shop", "", service("db", "1").mounting("rows", "/data", "files", "/files"), service("web", "1"))
			c.setUp(l)
			require.Contains(t, l.plan().Find("shop").Obstacle, c.want)
			require.Contains(t, l.plan().Find("shop").Obstacle, "--empty-volumes shop/db")
			l.to.EmptyVolumes = []string{"shop/web"}
			require.NotEmpty(t, l.plan().Left())

			l.to.EmptyVolumes = []string{"shop/db"}
			require.Empty(t, l.plan().Left())
			require.Equal(t, []string{"db"}, l.plan().Find("shop").Overrides.EmptyVolumes)
			require.True(t, l.plan().Find("shop").Migrates)
		})
	}
	l := newLoss(t)
	l.app(project.ProxyGroup, "", storeWith("certificates"))
	require.Empty(t, l.plan().Left(), "the proxy gets its certificates anew")
	for _, wrong := range []Successor{{EmptyVolumes: []string{"shop"}}, {EmptyVolumes: []string{project.ProxyGroup + "/web"}}, {DataFrom: []string{"abc"}}} {
		wrong.Name = "new"
		_, err := PlanRecovery(l.LostCluster, wrong)
		require.Error(t, err, "%+v", wrong)
	}
}

func TestOnlyTheApplicationInDoubtWaits(t *testing.T) {
	l := newLoss(t)
	for _, name := range []string{"blog", "shop"} {
		l.app(name, "", storeWith(name))
		for number, id := range []string{"first", "second"} {
			l.save(name+id, name, "db", 9-number, 3, fmt.Sprint("backup=", number+1), "run="+id, "point=p", "record=n1", "has=db:p")
		}
	}
	require.Equal(t, []string{"shopsecond"}, sourcesOf(l.plan().Find("shop")), "whose time is earlier")
	require.Equal(t, backupset.Origin{Parent: 2, Settled: 2}, l.plan().Find("shop").Sources[0].Origin)

	l.Groups[1].Restored, l.Groups[1].Revision.Number = map[string]string{"db": "shopfirst"}, 4
	require.Equal(t, []string{"shop"}, l.plan().Left())
	require.Contains(t, l.plan().Find("shop").Obstacle, "a restore has since replaced its data")
	require.Equal(t, "you have to choose a backup", l.plan().Find("shop").describeData(deployedAt()))
	l.to.EmptyVolumes = []string{"shop/db"}
	require.Equal(t, []string{"shop"}, l.plan().Left(), "that gives up only what no backup has")

	l.to.DataFrom = []string{"shop/1"}
	require.Empty(t, l.plan().Left())
	require.Equal(t, []string{"shopfirst"}, sourcesOf(l.plan().Find("shop")))
	require.Equal(t, []string{"blogsecond"}, sourcesOf(l.plan().Find("blog")))
	for _, wrong := range []string{"1", "shop/3", "shop/", "other/1"} {
		l.to.DataFrom = []string{wrong}
		_, err := PlanRecovery(l.LostCluster, l.to)
		require.ErrorContains(t, err, "APPLICATION/NUMBER", wrong)
	}
}

func TestARecoveryChoosesSnapshots(t *testing.T) {
	newShop := func() *loss {
		l := newLoss(t)
		l.app("shop", "", storeWith("rows"), service("web", "1").mounting("files", "/data")).Former = []string{"store"}
		return l
	}
	l := newShop()
	for i, id := range []string{"a", "b"} {
		l.save(id+"-db", "shop", "db", i+1, 3, "run="+id)
		l.save(id+"-web", "shop", "web", i+1, 3, "run="+id)
	}
	l.save("former", "store", "db", -1, 1)
	c := l.plan()
	require.Equal(t, []string{"b-db", "b-web"}, sourcesOf(c.Find("shop")))
	require.False(t, c.Find("shop").Sources[0].IsOutdated || c.Find("shop").Migrates)
	require.Empty(t, c.Find("shop").Notes)
	require.Equal(t, []string{"shop", "application", "3 hours old (2026-05-01T14:00:00Z)", "comes back"}, c.Rows(deployedAt().Add(5 * time.Hour))[1])

	l.save("shrunk", "shop", "db", 3, 3, "state=shrunk")
	require.Contains(t, l.plan().Find("shop").Obstacle, "had suddenly shrunk), and --data-from b-db takes")
	l.save("later", "shop", "db", 4, 4)
	require.Contains(t, l.plan().Find("shop").Obstacle, "may have migrated the data), and --data-from shrunk takes")
	l.to.DataFrom = []string{"a-db"}
	require.Empty(t, l.plan().Left())
	require.Equal(t, []string{"a-db", "a-web"}, sourcesOf(l.plan().Find("shop")), "the other services get the same backup")

	l = newShop()
	l.save("db", "store", "db", -1, 7, "/data", "/gone")
	l.save("web", "store", "web", -1, 7)
	shop := l.plan().Find("shop")
	require.Empty(t, shop.Obstacle)
	require.Equal(t, "store", shop.Sources[0].From)
	require.True(t, shop.Sources[0].IsOutdated)
	require.Equal(t, []string{"/data"}, shop.Sources[0].Targets())
	require.Regexp(t, "(?s)former name store.*no longer mounts /gone.*older than its definitions", strings.Join(shop.Notes, "\n"))
	l.app("store", "", service("other", "1"))
	require.Equal(t, []string{"shop"}, l.plan().Left(), "the former name is another application's now")

	l = newLoss(t)
	l.app("shop", "", storeWith("rows"))
	l.save("abc", "shop", "postgres", -1, 2)
	require.Contains(t, l.plan().Find("shop").Obstacle, "if it was named postgres before, run this command again with --data-from abc")
	l.to.DataFrom = []string{"abc"}
	require.Empty(t, l.plan().Left())
	require.Equal(t, []string{"abc"}, sourcesOf(l.plan().Find("shop")))

	l = newLoss(t)
	l.app("own", "", storeWith("rows").savedTo("/elsewhere"))
	l.save("shared", "own", "db", 1, 3)
	require.Equal(t, []string{"own"}, l.plan().Left())
	l.Listings["own/db"] = l.Listings["own"]
	require.Empty(t, l.plan().Left())
}

func TestARecoveryStartsNoClientBeforeItsData(t *testing.T) {
	user := func(name, host string) Service {
		return service(name, "1", "environment", `{"DB_HOST":"`+host+`"}`).joining("common")
	}
	serving := func(name string) Service { return service(name, "1").joining("common").mounting(name, "/data") }
	l := newLoss(t)
	l.app("a", "", user("web", "postgres"))
	l.app("b", "", service("web", "1"))
	l.app("z", "", serving("postgres"))
	require.Equal(t, []string{"z", "a"}, l.plan().Left())
	require.Equal(t, WaitsFor("z"), l.plan().Find("a").Obstacle)
	l.save("1", "z", "postgres", 1, 3)
	c := l.plan()
	require.Equal(t, []string{"b", "z", "a"}, orderOf(c))
	require.Equal(t, []string{"z"}, c.Find("a").Awaits)
	require.Empty(t, c.Left())
	require.False(t, c.Find("a").Migrates)

	l = newLoss(t)
	after := service("worker", "1")
	after.After = []string{"web"}
	l.app("a", "", serving("redis"), user("web", "postgres"), after)
	l.app("b", "", serving("postgres"), user("api", "redis"))
	l.save("1", "a", "redis", 1, 3)
	l.save("2", "b", "postgres", -1, 2)
	c = l.plan()
	require.Equal(t, []string{"web", "worker"}, c.Find("a").Held)
	require.Empty(t, c.Find("b").Held)
	require.True(t, c.Find("a").Migrates, "its database is older than its definitions")

	l = newLoss(t)
	host := service("postgres", "1", "networks", `{"common":{}}`)
	host.Resources = project.Resources{"networks": {"common": json.RawMessage(`{"name":"common"}`)}}
	l.app("a", "", serving("redis"), user("web", "postgres"))
	l.app("b", "", host.mounting("rows", "/data"), user("api", "redis"))
	require.Equal(t, []string{"b", "a"}, orderOf(l.plan()), "b defines the network")

	l = newLoss(t)
	l.app("a", "", storeWith("common"))
	l.app("b", "", storeWith("common"))
	l.save("1", "a", "db", 1, 3)
	l.save("2", "b", "db", 2, 3)
	c = l.plan()
	require.Empty(t, c.Left())
	require.Empty(t, c.Find("b").Sources, "a may have written to the volume by then")
	require.Equal(t, []string{"a"}, c.Find("b").Awaits)
	require.Equal(t, []string{"db"}, c.Find("b").Overrides.ShareData)
}

func TestAnUnreadableRepositoryIsGivenUpOnlyByItsServicesName(t *testing.T) {
	for _, key := range []string{"shop", "store"} {
		l := newLoss(t)
		l.app("shop", "", storeWith("rows")).Former = []string{"store"}
		l.Listings[key] = SnapshotList{Err: errors.New("it is away")}
		l.to.EmptyVolumes = []string{"shop"}
		require.Contains(t, l.plan().Find("shop").Obstacle, "it is away")
		l.to.EmptyVolumes = []string{"shop/db"}
		require.Empty(t, l.plan().Left())
	}
}

func TestARenamedApplicationGetsNoDataOfAnotherWithOneOfItsNames(t *testing.T) {
	l := newLoss(t)
	l.app("shop", "", storeWith("rows")).Former = []string{"copy"}
	l.save("removed", "shop", "db", -5, 9)
	l.save("own", "copy", "db", -1, 2)
	require.Equal(t, []string{"own"}, sourcesOf(l.plan().Find("shop")))
	require.Equal(t, "copy", l.plan().Find("shop").Sources[0].From)

	l.save("renamed", "shop", "db", 1, 3)
	l.save("of-a-later-copy", "copy", "db", 2, 1)
	require.Equal(t, []string{"renamed"}, sourcesOf(l.plan().Find("shop")))
}

func TestNoClockPrefersTheFormerNameOfAnApplication(t *testing.T) {
	for title, hours := range map[string][2]int{"it was ahead": {-1, 9000}, "it is behind": {-9000, -1}} {
		l := newLoss(t)
		l.app("shop", "", storeWith("rows")).Former = []string{"copy"}
		l.save("present", "shop", "db", hours[0], map[int]int{-1: 2, -9000: 3}[hours[0]])
		l.save("former", "copy", "db", hours[1], 1)
		require.Contains(t, l.plan().Find("shop").Obstacle, "--data-from present", title)
		l.to.DataFrom = []string{"present"}
		require.Equal(t, []string{"present"}, sourcesOf(l.plan().Find("shop")), title)
	}
}
