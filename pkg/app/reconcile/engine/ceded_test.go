package engine

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// arrive runs a service after a move or a restore has brought the files of its first mount.
func (s site) arrive(one spec.Service, isOfProject bool, files map[string]string) {
	for name, content := range files {
		s.write(name, content)
	}
	record := s.observe(spec.Request{}).Record
	entry := one.VolumeEntries()[0]
	place := spec.MountedPlace{Target: entry.Target, Source: s.l.Path(project.FilesDir, strings.TrimPrefix(entry.Source, spec.FilesPrefix))}
	record.NoteArrival(state.Arrival{Service: "db", Place: place, Location: observe.RealPath(place.Source), Revision: 2, IsOfProject: isOfProject})
	require.NoError(s.t, record.Save(s.l))
	one.Consent = project.Consent{Arriving: true, Revision: 2}
	s.run(one)
}

func (s site) warnings(one spec.Service) string { return fmt.Sprint(s.plan(spec.Trial, one).Problems) }

func (s site) setAside(name string) string {
	found, err := filepath.Glob(s.path(name) + ".*.replaced")
	require.NoError(s.t, err)
	require.Len(s.t, found, 1)
	text, err := os.ReadFile(found[0])
	require.NoError(s.t, err)
	return string(text)
}

func TestNoDeployDeletesWhatHasArrived(t *testing.T) {
	s := newSite(t)
	full := db("data:/data", "data/photo=cat", "data/main.py=1")
	s.arrive(full, false, map[string]string{"data/photo": "cat", "data/main.py": "1"})
	checkout := db("data:/data", "data/main.py=2")
	require.Contains(t, s.warnings(checkout), "no longer has ./data/photo; to follow the project, deploy with --replace-files db")
	for _, next := range []spec.Service{checkout, full, checkout} {
		s.run(next)
		require.Equal(t, "cat", s.read("data/photo"))
	}
	require.Equal(t, "2", s.read("data/main.py"), "an edit still arrives")

	s.document, checkout.Consent = "replace", project.Consent{ReplaceFiles: true, Revision: 3}
	s.run(checkout)
	require.NoFileExists(t, s.path("data/photo"))
	require.Equal(t, "cat", s.setAside("data/photo"))
}

func TestASeedDoesNotReplaceADatabaseThatHasArrived(t *testing.T) {
	s := newSite(t)
	s.arrive(db("data:/data", "data/app.db=rows"), false, map[string]string{"data/app.db": "rows"})
	checkout := db("data:/data", "data/app.db=seed")
	require.Contains(t, s.refusal(checkout), "--keep-files db")
	s.document, checkout.Consent = "replace", project.Consent{ReplaceFiles: true, Revision: 3}
	s.run(checkout)
	require.Equal(t, "seed rows", s.read("data/app.db")+" "+s.setAside("data/app.db"))
}

func TestStaticFilesStayTheProjectsInAMove(t *testing.T) {
	s := newSite(t)
	s.arrive(db("data:/data", "data/old=1", "data/index=1"), true, map[string]string{"data/old": "1", "data/index": "1"})
	s.run(db("data:/data", "data/index=1"))
	require.NoFileExists(t, s.path("data/old"))
}

func TestADirectoryThatLeavesTheProjectStaysWithItsService(t *testing.T) {
	s := newSite(t)
	s.run(db("data:/data", "data/photo=cat"))
	without := db("data:/data")
	without.Files = nil
	s.run(without)
	s.carryOut(s.plan(spec.Boot, without))
	s.run(db("data:/data", "data/.gitkeep="))
	require.Equal(t, "cat", s.read("data/photo"))
}

func TestAnEditThatAnArrivalHasWithheldIsNamed(t *testing.T) {
	s := newSite(t)
	edited := db("data:/data", "data/conf=edited", "data/app.db=seed")
	s.arrive(edited, false, map[string]string{"data/conf": "old", "data/app.db": "rows"})
	s.document = "next"
	require.Contains(t, s.warnings(edited), "does not get the project's ./data/conf; to overwrite what the node has, deploy with --replace-files db")
}

func TestACopyInTheProjectDoesNotMakeDataTheProjects(t *testing.T) {
	for _, isReverted := range []bool{false, true} {
		s := newSite(t)
		checkout := db("data:/data", "data/.gitkeep=")
		s.run(checkout)
		s.write("data/photo", "cat")
		s.run(db("data:/data", "data/.gitkeep=", "data/photo=cat"))
		if isReverted {
			s.revert(checkout)
		} else {
			s.run(checkout)
		}
		require.Equal(t, "cat", s.read("data/photo"), "reverted: %v", isReverted)
	}
}

func TestASeedDoesNotReplaceADatabaseThatTheProjectHasCopied(t *testing.T) {
	s := newSite(t)
	seeded := db("app.db:/app.db", "app.db=seed")
	s.run(seeded)
	s.write("app.db", "rows")
	s.run(db("app.db:/app.db", "app.db=rows"))
	require.Contains(t, s.refusal(seeded), "--keep-files db")
}

func TestANewModeArrivesBesideData(t *testing.T) {
	s := newSite(t)
	one := db("data:/data", "data/start=script")
	s.run(one)
	s.write("data/photo", "cat")
	one.Files[1].Mode = 0o755
	s.run(one)
	info, err := os.Stat(s.path("data/start"))
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o755), info.Mode())
}

func TestDataStaysWhenItsMountBecomesReadOnlyOrWider(t *testing.T) {
	for _, next := range []spec.Service{db("data/up:/data/up:ro"), db("data:/data")} {
		s := newSite(t)
		s.arrive(db("data/up:/data/up", "data/up/photo=cat"), false, map[string]string{"data/up/photo": "cat"})
		s.run(next)
		require.Equal(t, "cat", s.read("data/up/photo"))
	}
}
