package runner

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/volume"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/internal/cluster/condition"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

func TestWhatAContainerWouldNoLongerSee(t *testing.T) {
	// The service has had the volume v at /a/data, and another mount at /a/data/old. A mount is TARGET=[VOLUME[/SUBPATH]].
	for mounts, want := range map[string]string{
		"/a/data=v":                 "",
		"/a/data=":                  "",
		"/a=w /a/data=v":            "",
		"/a/data=v /a=w":            "",
		"/a/data= /a=w":             "",
		"/elsewhere=v":              "",
		"/a/data=v /a/data/old=w":   "",
		"/a/data=v /a/data/x=v/x":   "",
		"/a/data=v /elsewhere/x=w":  "",
		"":                          "/a/data",
		"/a=":                       "/a/data",
		"/elsewhere=":               "/a/data",
		"/elsewhere=w":              "/a/data",
		"/a/data=w":                 "/a/data",
		"/a/data=w /elsewhere=v":    "/a/data",
		"/a/data=v /a/data/new=w":   "/a/data/new",
		"/a/data= /a/data/new/db=w": "/a/data/new/db",
	} {
		var wanted []wantedMount
		for mount := range strings.FieldsSeq(mounts) {
			target, location, _ := strings.Cut(mount, "=")
			if location != "" {
				location = "volume:" + location
			}
			wanted = append(wanted, wantedMount{target: target, location: location})
		}
		var lost []string
		for _, p := range unreachable(place{Target: "/a/data", Volume: "v"}, []string{"/a/data/old"}, wanted) {
			lost = append(lost, p.Target)
		}
		require.Equal(t, want, strings.Join(lost, " "), mounts)
	}
	directory := place{Target: "/data", Source: t.TempDir()}
	require.Equal(t, []place{directory}, unreachable(directory, nil, []wantedMount{{target: "/anonymous"}}))
}

func TestWhichServiceSucceedsOneThatGoes(t *testing.T) {
	data := place{Target: "/data", Volume: "old"}
	for name, c := range map[string]struct {
		change func(*survey, *wantedMount)
		want   bool
	}{
		"a new one":           {func(*survey, *wantedMount) {}, true},
		"at another target":   {func(_ *survey, m *wantedMount) { m.target = "/cache" }, false},
		"one that only reads": {func(_ *survey, m *wantedMount) { m.readOnly = true }, false},
		"one that borrows":    {func(_ *survey, m *wantedMount) { m.borrowed = true }, false},
		"one with a tmpfs":    {func(_ *survey, m *wantedMount) { m.location = "tmpfs" }, false},
		"one that has run":    {func(v *survey, _ *wantedMount) { v.records["db"] = record{Targets: []string{"/data"}} }, false},
		"one that ran earlier": {func(v *survey, _ *wantedMount) {
			v.records["db"] = record{Targets: []string{"/data"}, SettledIn: "earlier"}
		}, true},
		"the other went earlier": {func(v *survey, _ *wantedMount) {
			v.records["old"] = record{Places: []place{data}, SettledIn: "earlier"}
		}, false},
		"the other stays": {func(v *survey, _ *wantedMount) { v.services = []service{{Service: project.Service{Name: "old"}}} }, false},
		"the other was its successor": {func(v *survey, _ *wantedMount) {
			v.records["db"], v.records["old"] = record{Targets: []string{"/data"}}, record{Places: []place{data}, Succeeds: "db"}
		}, true},
		"a third one has the data": {func(v *survey, _ *wantedMount) { v.services = []service{withVolume("copy", "old", "/copy", nil)} }, false},
		"one that runs": {func(v *survey, _ *wantedMount) {
			v.found.Containers = []container.InspectResponse{{
				State: &container.State{Status: container.StateRunning}, Config: &container.Config{Labels: map[string]string{condition.ServiceLabel: "db"}},
			}}
		}, false},
	} {
		v, m := &survey{records: map[string]record{"old": {Places: []place{data}}}}, wantedMount{target: "/data", location: "volume:new"}
		c.change(v, &m)
		require.Equal(t, c.want, len(v.lossesOfRename(db(), []wantedMount{m})) > 0, name)
	}
}

// withVolume returns a service with one volume, which is anonymous if it has no name.
func withVolume(name, volume, target string, options map[string]string) service {
	s := db()
	s.Name = name
	s.Definition["volumes"] = encode([]volumeEntry{{Type: "volume", Source: volume, Target: target}})
	s.Resources["volumes"] = object{volume: encode(resource{Name: volume, Options: options})}
	return s
}

func TestWhichServiceDependsOnAVolumeOfDB(t *testing.T) {
	device := map[string]string{"device": ":/export"}
	borrower, both := db(), withVolume("db", "v", "/data", nil)
	borrower.Definition["volumes_from"] = encode([]string{"container:other"})
	both.Definition["volumes"] = encode(append(both.volumes(), volumeEntry{Type: "volume", Source: "nfs", Target: "/nfs"}))
	both.Resources["volumes"]["nfs"] = encode(resource{Name: "nfs", Options: device})
	v := &survey{records: map[string]record{"db": {Targets: []string{"/data"}}}}
	for name, c := range map[string]struct {
		service service
		want    bool
	}{
		"another that mounts it":           {withVolume("web", "v", "/srv", nil), true},
		"db, which inherits it":            {withVolume("db", "", "/data", nil), true},
		"db, with a device beside it":      {both, true},
		"db, with the data on a device":    {withVolume("db", "v", "/data", device), false},
		"db, with another volume":          {withVolume("db", "w", "/data", nil), false},
		"db, at another target":            {withVolume("db", "", "/cache", nil), false},
		"db, with another's mounts":        {borrower, false},
		"another with an anonymous volume": {withVolume("web", "", "/data", nil), false},
	} {
		require.Equal(t, c.want, v.dependsOn(c.service, "db", place{Target: "/data", Volume: "v"}), name)
	}
}

// A volumeEngine knows one volume, or fails.
type volumeEngine struct {
	*engine
	options map[string]string
	err     error
}

func (e volumeEngine) VolumeInspect(context.Context, string, client.VolumeInspectOptions) (client.VolumeInspectResult, error) {
	return client.VolumeInspectResult{Volume: volume.Volume{Options: e.options}}, e.err
}

func TestInDoubtAPlaceHasData(t *testing.T) {
	s := newSite(t)
	empty, full, mounted := t.TempDir(), t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(full, "rows"), nil, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(mounted, "config"), nil, 0o600))
	records := map[string]record{"db": {Places: []place{{Target: "/data", Source: mounted}}, Targets: []string{"/data/config"}}}
	for name, c := range map[string]struct {
		place  place
		engine volumeEngine
		want   bool
	}{
		"an empty volume":      {place{Volume: "v", Source: empty}, volumeEngine{}, false},
		"one with a file":      {place{Volume: "v", Source: full}, volumeEngine{}, true},
		"one that is gone":     {place{Volume: "v", Source: full}, volumeEngine{err: errdefs.ErrNotFound}, false},
		"one in memory":        {place{Volume: "v", Source: full}, volumeEngine{options: map[string]string{"type": "tmpfs"}}, false},
		"one on a device":      {place{Volume: "v", Source: empty}, volumeEngine{options: map[string]string{"device": ":/export"}}, true},
		"an engine that fails": {place{Volume: "v", Source: empty}, volumeEngine{err: errors.New("timeout")}, true},
		"a directory":          {place{Source: full}, volumeEngine{err: errdefs.ErrNotFound}, true},
		"one that is missing":  {place{Source: empty + "/missing"}, volumeEngine{}, false},
		"only a mount point":   {place{Source: mounted}, volumeEngine{}, false},
	} {
		c.engine.engine = new(engine)
		v := &survey{Node: s.node(c.engine), local: s.l, records: records}
		require.Equal(t, c.want, v.isWritten(t.Context(), c.place), name)
	}
}

func TestTheProjectsOwnFilesAreNoData(t *testing.T) {
	s, one := newSite(t), db("data:/data", "data/seed=1")
	s.run(one)
	mounted := place{Target: "/data", Source: s.path("data")}
	require.False(t, s.survey(one).isWritten(t.Context(), mounted))
	s.write("data/seed", "2")
	require.True(t, s.survey(one).isWritten(t.Context(), mounted))
}

func TestWhoMayStartWithoutADeletedVolume(t *testing.T) {
	s, restored := newSite(t), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(restored, "rows"), nil, 0o600))
	for name, c := range map[string]struct {
		consent    project.Consent
		arrivedFor int
		perNode    bool
		source     string
		refused    bool
	}{
		"without consent":                      {refused: true},
		"with consent":                         {consent: project.Consent{EmptyVolumes: true}},
		"with the consent of a move":           {consent: project.Consent{EmptyVolumes: true, Revision: 3}, arrivedFor: 3, refused: true},
		"with a consent after the move":        {consent: project.Consent{EmptyVolumes: true, Revision: 4}, arrivedFor: 3},
		"with data of its own on each node":    {perNode: true},
		"after somebody has restored the data": {source: restored},
	} {
		one := withVolume("db", "v", "/data", nil)
		one.consent, one.PerNode = c.consent, c.perNode
		data := place{Target: "/data", Volume: "v", Source: cmp.Or(c.source, t.TempDir())}
		records := map[string]record{"db": {Places: []place{data}, Deleted: []string{"v"}, ArrivedFor: c.arrivedFor}}
		v := &survey{Node: s.node(volumeEngine{engine: new(engine)}), local: s.l, records: records, services: []service{one}}
		problems := v.lossProblems(t.Context(), one)
		require.Equal(t, c.refused, len(problems) == 1 && problems[0].Fatal, name)
	}
}

func TestWhoseLateWritesEndNoTrial(t *testing.T) {
	for name, change := range map[string]func(*service){
		"one that has not changed": func(s *service) { s.changed = false },
		"one with consent":         func(s *service) { s.consent.EmptyVolumes = true },
		"one that runs once":       func(s *service) { s.Once = true },
	} {
		e := &engine{mount: container.MountPoint{Type: "volume", Name: "shop_data", Source: t.TempDir(), Destination: "/data", RW: true}, atExit: func() {}}
		r := newSite(t).withoutMounts(e, mode{trial: true})
		one := r.services[0]
		change(&one)
		require.NoError(t, r.refuseLateLosses(t.Context(), one), name)
		require.Zero(t, e.stops, name)
	}
}

func TestWhatADeliveryDoesToAMountThatWasWrittenTo(t *testing.T) {
	const source = "project/data"
	agrees := func(consent project.Consent, file string) []service {
		one := db(file)
		one.consent = consent
		return []service{one}
	}
	for name, c := range map[string]struct {
		receipt, used string
		services      []service
		want          treatment
	}{
		"it was delivered":                 {receipt: source + "/seed", want: leave},
		"a directory above it was mounted": {used: "project", want: leave},
		"a directory in it was mounted":    {used: source + "/db", want: leave},
		"only others are known":            {receipt: "project/other/seed", used: "project/other", want: adopt},
		"with --replace-files":             {used: source, services: agrees(project.Consent{ReplaceFiles: true}, "data/seed=1"), want: update},
		"with it for another mount":        {used: source, services: agrees(project.Consent{ReplaceFiles: true}, "other/seed=1"), want: leave},
		"with --empty-volumes":             {used: source, services: agrees(project.Consent{EmptyVolumes: true}, "data/seed=1"), want: leave},
	} {
		s := &seeds{
			local: newSite(t).l, receipts: map[string]string{c.receipt: "a receipt"}, used: strings.Fields(c.used),
			sources: []string{source}, writable: []string{source}, written: map[string]bool{source: true, "": true},
		}
		require.Equal(t, c.want, s.treat(source, c.services), name)
		require.Equal(t, update, s.treat("", c.services), "no service can write there")
	}
}

func TestOnlyARevertTakesBackAnOverwrite(t *testing.T) {
	s := newSite(t)
	first, second := db("data:/data", "data/db=seed"), db("data:/data", "data/db=other")
	s.run(first)
	s.write("data/db", "rows")
	second.consent.ReplaceFiles = true
	require.NoError(t, s.survey(second).seeds().noteOverwrites(second, []service{second}))
	s.run(second)
	s.write("data/pid", "1")
	require.Equal(t, leave, s.survey(first).seeds().treat("project/data", []service{first}))
}

func TestOnlyAFileThatIsAsItWasDeliveredIsRemoved(t *testing.T) {
	root, err := os.OpenRoot(t.TempDir())
	require.NoError(t, err)
	defer func() { require.NoError(t, root.Close()) }()
	receipt := func(data []byte) string { return fingerprint(project.File{Mode: fs.ModePerm, Data: data}) }
	largest, tooLarge := make([]byte, project.MaxFileBytes), make([]byte, project.MaxFileBytes+1)
	require.NoError(t, root.WriteFile("largest", largest, 0o600))
	require.NoError(t, root.WriteFile("too large", tooLarge, 0o600))
	require.NoError(t, root.Symlink("target", "link"))
	require.NoError(t, unix.Mkfifo(filepath.Join(root.Name(), "fifo"), 0o600))
	require.False(t, isAsWritten(root, "missing", receipt(nil)))
	require.False(t, removeUnchanged(root, "largest", receipt(largest)))
	require.True(t, removeUnchanged(root, "too large", receipt(tooLarge)))
	require.True(t, removeUnchanged(root, "link", receipt([]byte("another target"))))
	require.False(t, removeUnchanged(root, "link", receipt([]byte("target"))))
	require.True(t, removeUnchanged(root, "fifo", receipt(nil)))
}

func TestWhichPathsArrivingDataMayReplace(t *testing.T) {
	s, known, foreign := newSite(t), t.TempDir(), t.TempDir()
	s.write("data/seed", "1")
	for _, dir := range []string{known, foreign} {
		require.NoError(t, os.WriteFile(dir+"/rows", nil, 0o600))
	}
	known = place{Source: known}.dir()
	v := &survey{local: s.l, records: map[string]record{"db": {Places: []place{{Source: known}}}}}
	check := func(path, volume string) error {
		return v.checkReplaceable(location{path: path, place: place{Source: path, Volume: volume}})
	}
	for _, path := range []string{known, s.path("data"), t.TempDir(), foreign + "/missing"} {
		require.NoError(t, check(path, ""), path)
	}
	require.NoError(t, check(foreign, "volume"))
	require.ErrorContains(t, check(foreign, ""), "the group has not used it")
	require.ErrorContains(t, check(foreign+"/rows", ""), "the group has not used it")
	require.ErrorContains(t, check("/proc", "volume"), "is a mount point")
}
