package decide

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// mountOf takes TARGET=[VOLUME|/PATH][:ro].
func mountOf(text string) spec.Mount {
	text, readOnly := strings.CutSuffix(text, ":ro")
	target, source, _ := strings.Cut(text, "=")
	p := spec.MountedPlace{Target: target, ReadOnly: readOnly}
	switch {
	case source == "":
		return spec.Mount{MountedPlace: p, Kind: spec.Inherited}
	case path.IsAbs(source):
		p.Source, p.Location = source, source
	default:
		p.Volume, p.Location = source, "volume:"+source
	}
	p.Path = p.Location
	return spec.Mount{MountedPlace: p}
}

func service(name string, mounts ...string) spec.Service {
	s := spec.Service{Service: &project.Service{Name: name}, Changed: true, Replicas: 1, Image: spec.Image{Name: "app:1", ID: "1"}}
	for _, text := range mounts {
		s.Mounts = append(s.Mounts, mountOf(text))
	}
	return s
}

func trialOf(services ...spec.Service) *state.Facts {
	return &state.Facts{
		Request: spec.Request{Document: "new", Services: services}, Local: projectdir.Local{Group: "shop"},
		Record: state.Record{}.Clone(), Donor: state.Record{}.Clone(), Written: map[string]bool{}, Neighbours: map[string]state.Neighbour{},
	}
}

// containerOf returns a container that runs, and has written to its mounts.
func containerOf(f *state.Facts, name string, s spec.Service) *state.Container {
	id := name + "-" + s.Name + "-1"
	c := &state.Container{ID: id, Name: id, Project: name, Service: s.Name, Number: "1", ConfigHash: "old", Image: s.Image, HasStarted: true, IsActive: true, Condition: condition.Healthy}
	for _, m := range s.Mounts {
		c.Mounts, c.Targets, f.Written[m.Location] = append(c.Mounts, m.MountedPlace), append(c.Targets, m.Target), true
	}
	return c
}

func runs(f *state.Facts, s spec.Service) *state.Container {
	f.Containers = slices.Insert(f.Containers, 0, containerOf(f, "shop", s))
	f.Record.Note(f.Containers)
	return f.Containers[0]
}

func planOf(t *testing.T, f *state.Facts) Plan {
	t.Helper()
	before := f.Record.Clone()
	p, err := Make(f, false)
	require.NoError(t, err)
	require.Equal(t, before, f.Record, "the planner has changed its facts")
	return p
}

func TestDataGetsNoWriterFromAnotherProjectUnasked(t *testing.T) {
	for _, c := range []struct{ ours, theirs, want string }{
		{"/a=orders", "/b=orders", "--share-data db"},
		{"/a=/srv/db", "/b=/srv/db", "--share-data db"},
		{"/a=/srv", "/b=/srv/db", "which overlap"},
		{"/a=orders:ro", "/b=orders", "[]"},
		{"/a=orders", "/b=orders:ro", "[]"},
		{"/a=/srv/db2", "/b=/srv/db", "[]"},
	} {
		for _, isGroup := range []bool{false, true} {
			f := trialOf(service("db", c.ours))
			f.Others = state.Containers{containerOf(f, "other", service("db", c.theirs))}
			if isGroup { // whose container is gone for now
				f.Neighbours["other"] = state.Neighbour{Services: []string{"db"}, Record: state.Record{}.Clone()}
				f.Neighbours["other"].Record.Note(f.Others)
				f.Others = nil
			}
			p := planOf(t, f)
			require.Contains(t, fmt.Sprint(p.Problems), c.want, c)
			require.Equal(t, c.want == "--share-data db", p.Refusal() != nil, c)

			f.Services[0].Consent = project.Consent{ShareData: true, Revision: 1}
			require.Empty(t, planOf(t, f).Problems, c)
			f.Services[0].Consent = project.Consent{}
			runs(f, f.Services[0])
			require.Empty(t, planOf(t, f).Problems, "it is no new writer")
		}
	}
}

func TestAReaderIsNotLeftBehindUnasked(t *testing.T) {
	reader := service("proxy", "/www=old:ro")
	for _, isOwn := range []bool{false, true} {
		f := trialOf(service("app", "/uploads=new"))
		f.Services[0].Consent = project.Consent{EmptyVolumes: true, Revision: 1}
		writer := runs(f, service("app", "/uploads=old"))
		if isOwn {
			f.Services = append(f.Services, reader)
			runs(f, reader)
		} else {
			f.Others = state.Containers{containerOf(f, "edge", reader)}
			_, err := Evict(f, writer.Mounts, "move")
			require.ErrorContains(t, err, "edge-proxy-1 also uses the volume old")
			_, err = Install(f, []state.Arrival{{Place: writer.Mounts[0]}}, nil)
			require.Error(t, err)
			_, err = Pause(f, writer.Mounts)
			require.NoError(t, err)
		}
		require.ErrorContains(t, planOf(t, f).Refusal(), "--split-data")
		f.Services[0].Consent.SplitData = true
		require.NoError(t, planOf(t, f).Refusal())
	}
}

func TestWhatCanFailHarmlesslyComesFirst(t *testing.T) {
	f := trialOf(service("db", "/data=v"), service("web"), service("cache"))
	for _, s := range f.Services {
		runs(f, s)
	}
	f.Services[0].Image = spec.Image{Name: "app:2", ID: "2"}
	f.Services[1].Dependencies = []spec.Dependency{{Name: "db"}}
	p := planOf(t, f)
	require.Equal(t, "[service cache is replaced, with downtime "+
		"service db is replaced, with downtime; that cannot be undone, because another image starts on the volume v, and may convert it "+
		"service web is replaced, with downtime]", fmt.Sprint(p.Steps))
	require.Equal(t, []string{"cache"}, p.Updates[1].After)
	require.Contains(t, p.Prepare, Rehearse{p.Services[1]})
}

func TestARevertKeepsTheDefinitionThatWorksWithTheNewImage(t *testing.T) {
	old, next := service("db", "/data=v"), service("db", "/data=v")
	old.DefinitionID, next.DefinitionID, next.Image = "old", "next", spec.Image{Name: "app:2", ID: "2"}
	for now, want := range map[condition.Condition]string{condition.Healthy: "next", condition.Exited: "old"} {
		f := trialOf(old)
		f.Purpose, f.Definitions = spec.Revert, map[string]spec.Service{"next": next}
		f.Record.Runs["db"] = state.Run{DefinitionID: "next", ConfigHash: "old", Images: []spec.Image{old.Image}}
		runs(f, next).Condition = now
		got := planOf(t, f).Services[0]
		require.Equal(t, next.Image, got.Image)
		require.Equal(t, want, got.DefinitionID)
		_, err := Evict(f, nil, "move")
		require.ErrorContains(t, err, "keeps the image app:2")
	}
}

func TestAnAdoptionLeavesNoDataBehind(t *testing.T) {
	f := trialOf(service("db", "/data=shop_data"))
	f.Services[0].Consent, f.Services[0].Data = project.Consent{Adopt: "old", Revision: 1}, []string{"data"}
	require.ErrorContains(t, planOf(t, f).Refusal(), "finds no service of its name in a project old")

	f.Others = state.Containers{containerOf(f, "old", service("db", "/data=old_data", "/more=old_more"))}
	f.Donor.Note(f.Others)
	require.ErrorContains(t, planOf(t, f).Refusal(), "would start without what it wrote to the volume old_more")

	f.Services[0].Mounts = append(f.Services[0].Mounts, mountOf("/more=shop_more"))
	p := planOf(t, f)
	require.NoError(t, p.Refusal())
	require.Equal(t, f.Others[0].Mounts, p.Services[0].Redirected)
	require.Equal(t, f.Others, p.Updates[0].Remove)

	reverted := trialOf()
	reverted.Purpose, reverted.Record, reverted.Others = spec.Revert, p.Record, f.Others
	require.Equal(t, []Operation{Reinstate{p.Record.Trial.Donors[0]}}, planOf(t, reverted).Prepare)
	reverted.Record.Trial.Donors = nil
	require.Empty(t, planOf(t, reverted).Record.Adopted, "the donor still runs")
	reverted.Others = nil
	require.Len(t, planOf(t, reverted).Record.Adopted, 2)

	runs(f, f.Services[0])
	require.ErrorContains(t, planOf(t, f).Refusal(), "instead of what it wrote to the volume shop_data")
	f.Neighbours["old"] = state.Neighbour{Services: []string{"db"}}
	require.ErrorContains(t, planOf(t, f).Refusal(), "appctl rm -p old")
}

func TestADeletedGroupLeavesOnlyWhatOthersUse(t *testing.T) {
	f := trialOf()
	f.Document, f.Record.Images = "", []state.DocumentImages{{Images: []string{"a@1", "b@2"}}}
	f.Neighbours["blog"] = state.Neighbour{Services: []string{"web"}, Record: state.Record{Images: []state.DocumentImages{{Images: []string{"b:tag@2"}}}}}
	f.Neighbours["deleted"] = state.Neighbour{}
	f.Networks = []state.Network{{Name: "own", Project: "shop"}, {Name: "orphan", Project: "deleted"}, {Name: "lent", Project: "shop"}, {Name: "theirs", Project: "blog"}}
	runs(f, service("web")).Networks = []string{"own", "orphan", "lent", "theirs"}
	f.Others = state.Containers{{Networks: []string{"lent"}}}
	want := []Operation{RemoveNetwork{f.Networks[0], true}, RemoveNetwork{f.Networks[1], true}, RemoveImages{[]string{"a@1"}}, Sweep{}, Undefine{}}
	require.Equal(t, want, planOf(t, f).Finish)
}

func TestThePlanSaysWhenStartFirstMayLoseRequests(t *testing.T) {
	f := trialOf(service("web"))
	f.Services[0].Order = spec.StartFirst
	runs(f, f.Services[0])
	require.Contains(t, fmt.Sprint(planOf(t, f).Problems), "nothing says when it is ready")
	f.Services[0].HasHealthcheck = true
	require.Empty(t, planOf(t, f).Problems)
	f.Containers[0].HasLock = true
	require.Contains(t, fmt.Sprint(planOf(t, f).Problems), "it has to stop first")
}

func TestABootWithUnreadableStateOnlyStartsWhatHasRun(t *testing.T) {
	f := trialOf(service("db", "/data=other"))
	f.Purpose, f.Unreadable = spec.Boot, errors.New("damaged")
	runs(f, service("db", "/data=v"))
	p := planOf(t, f)
	require.Equal(t, []Operation{Resume{f.Containers}}, p.Prepare)
	require.Empty(t, p.Updates)
	require.Equal(t, f.Unreadable, p.Postponed)
}

func TestAProjectOfTheSameNameIsNotReplacedUnasked(t *testing.T) {
	f := trialOf(service("db"))
	f.Others = state.Containers{containerOf(f, "other", service("db"))}
	require.NoError(t, planOf(t, f).Refusal())
	f.Others = state.Containers{containerOf(f, "shop", service("web"))}
	f.Others[0].IsActive = false
	require.ErrorContains(t, planOf(t, f).Refusal(), "--adopt shop")
	require.ErrorContains(t, CheckArrival(f), "--adopt shop")
}
