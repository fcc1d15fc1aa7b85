package runner

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/internal/cluster/condition"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// A site is a node without an engine, on which the service db has run with some mounts.
type site struct {
	t *testing.T
	l project.Local
}

func newSite(t *testing.T) site {
	return site{t, project.Local{Root: t.TempDir(), Group: "shop"}}
}

// db takes mounts as NAME:TARGET[:ro], and files as NAME=CONTENT, below the project directory.
func db(words ...string) service {
	s := service{Service: project.Service{Name: "db", Definition: object{}, Resources: map[string]object{}}}
	var entries []volumeEntry
	for _, word := range words {
		if name, content, isFile := strings.Cut(word, "="); isFile {
			s.Files = append(s.Files, project.File{Path: "project/" + name, Mode: 0o644, Data: []byte(content)})
			continue
		}
		parts := strings.Split(word, ":")
		entries = append(entries, volumeEntry{Type: "bind", Source: filesPrefix + "project/" + parts[0], Target: parts[1], ReadOnly: len(parts) > 2})
		if filepath.Ext(parts[0]) == "" {
			s.Files = append(s.Files, project.File{Path: "project/" + parts[0], Mode: fs.ModeDir | 0o755})
		}
	}
	s.Definition["volumes"] = encode(entries)
	return s
}

func (s site) survey(one service, containers ...container.InspectResponse) *survey {
	docker, err := command.NewDockerCli(command.WithCombinedStreams(io.Discard))
	require.NoError(s.t, err)
	v, err := Node{Root: s.l.Root, Docker: docker}.newSurvey(s.l, "", []service{one}, condition.Facts{Containers: containers})
	require.NoError(s.t, err)
	return v
}

// run delivers a service, and records a container of it, which is then pruned.
func (s site) run(one service) {
	require.NoError(s.t, s.survey(one).shipment().deliver(one))
	require.NoError(s.t, s.survey(one).shipment().sweep())
	c := container.InspectResponse{
		State: &container.State{Status: container.StateRunning}, HostConfig: &container.HostConfig{},
		Config: &container.Config{Labels: map[string]string{condition.ServiceLabel: one.Name}},
	}
	for _, entry := range one.volumes() {
		c.Mounts = append(c.Mounts, container.MountPoint{Type: mount.TypeBind, Source: s.l.Path(entry.Source), Destination: entry.Target, RW: !entry.ReadOnly})
	}
	require.NoError(s.t, s.survey(one, c).save())
}

func (s site) path(name string) string { return s.l.Path(project.FilesDir, "project", name) }

func (s site) write(name, content string) {
	require.NoError(s.t, os.MkdirAll(filepath.Dir(s.path(name)), 0o755))
	require.NoError(s.t, os.WriteFile(s.path(name), []byte(content), 0o600))
}

func (s site) read(name string) string {
	text, _ := os.ReadFile(s.path(name)) // a missing one reads as empty
	return string(text)
}

// refusal returns why a trial of a service would be refused, or "".
func (s site) refusal(one service) string {
	one.changed = true
	if err := (&run{survey: s.survey(one), mode: mode{trial: true}}).refuseLosses(s.t.Context()); err != nil {
		return err.Error()
	}
	return ""
}

func TestAMountFollowsTheProjectUntilItsServiceWritesToIt(t *testing.T) {
	for name, write := range map[string]func(site){
		"a change":   func(s site) { s.write("data/db", "rows") },
		"a new file": func(s site) { s.write("data/sub/log", "rows") },
		"a deletion": func(s site) { require.NoError(t, os.Remove(s.path("data/db"))) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.run(db("data:/data", "data/db=first"))
			require.Empty(t, s.refusal(db("data:/data", "data/db=second")))
			s.run(db("data:/data", "data/db=second"))
			require.Equal(t, "second", s.read("data/db"))

			write(s)
			live := s.read("data/db")
			require.Empty(t, s.refusal(db("data:/data", "data/db=second")))
			for _, next := range []service{
				db("data:/data", "data/db=third"),
				db("data:/data", "data/db=second", "data/db-wal=stale"),
				db("data:/data:ro", "data/db=third"),
			} {
				require.Contains(t, s.refusal(next), "has written to ./data")
				s.run(next) // as a revert does
				require.Equal(t, live, s.read("data/db")+s.read("data/db-wal"))
			}
		})
	}
}

func TestConsentsForFiles(t *testing.T) {
	s := newSite(t)
	s.run(db("app.db:/app.db", "app.db=seed"))
	s.write("app.db", "rows")
	next := db("app.db:/app.db", "app.db=other")
	require.Contains(t, s.refusal(next), "--keep-files db")
	require.NoError(t, (&run{survey: s.survey(next), mode: mode{trial: true}}).refuseLosses(t.Context()), "the trial is of another service")
	next.consent.KeepFiles = true
	s.run(next)
	require.Equal(t, "rows", s.read("app.db"))
	require.Empty(t, s.refusal(db("app.db:/app.db", "app.db=other")))

	next.consent = project.Consent{ReplaceFiles: true} // the operator has changed their mind
	require.NoError(t, s.survey(next).seeds().noteOverwrites(next, []service{next}))
	s.run(next)
	require.Equal(t, "other", s.read("app.db"))
	reverted := s.survey(db("app.db:/app.db", "app.db=other"))
	reverted.restores, reverted.document = true, "earlier"
	require.NoError(t, reverted.shipment().deliver(reverted.services[0]))
	require.Equal(t, "rows", s.read("app.db"))
	s.run(next)
	require.Equal(t, "other", s.read("app.db"))
	s.write("app.db", "rows")
	s.run(next)
	require.Equal(t, "rows", s.read("app.db"))

	next = db("app.db:/app.db", "app.db=backup")
	next.consent.ReplaceFiles = true
	require.Empty(t, s.refusal(next))
	s.run(next)
	require.Equal(t, "backup", s.read("app.db"))
}

func TestAConfigBesideOrInsideDataStillChanges(t *testing.T) {
	s := newSite(t)
	revision := func(text string) service {
		return db("app:/app:ro", "app/data:/data", "app/data/my.conf:/my.conf:ro", "app/code="+text, "app/data/my.conf="+text)
	}
	s.run(revision("1"))
	s.write("app/data/db", "rows")
	require.Empty(t, s.refusal(revision("2")))
	s.run(revision("2"))
	require.Equal(t, "2 2 rows", s.read("app/code")+" "+s.read("app/data/my.conf")+" "+s.read("app/data/db"))
}

func TestDataThatWasCopiedToANodeIsNotSeeded(t *testing.T) {
	s := newSite(t)
	s.write("data/db", "rows")
	require.Empty(t, s.refusal(db("data:/data", "data/db=seed")))
	s.run(db("data:/data", "data/db=seed"))
	require.Equal(t, "rows", s.read("data/db"))
}

func TestAServiceKeepsTheMountsThatHaveItsData(t *testing.T) {
	s := newSite(t)
	s.run(db("a:/a", "b:/b", "unused:/unused"))
	s.write("a/sub/db", "rows")
	s.write("b/db", "rows")
	renamed := db("new:/a", "b:/b")
	renamed.Name = "renamed"
	for want, next := range map[string]service{
		"it wrote to ./b, at /b":         db("a:/a"),
		"it wrote to ./a, at /a":         db("b:/a", "a:/b"),
		"it wrote to ./a/sub, at /a/sub": db("a:/a", "b:/b", "new:/a/sub"),
		"service db wrote to ./a":        renamed,
	} {
		require.Contains(t, s.refusal(next), want)

		v := s.survey(next) // of a revert
		require.NoError(t, v.keepData(t.Context()))
		require.Equal(t, next.Name == "db", s.refusal(v.services[0]) == "", "%s: only its own data is handed to a service", want)

		next.consent.EmptyVolumes = true
		require.Empty(t, s.refusal(next), want)
	}
	require.Empty(t, s.refusal(db("a:/moved", "b:/b:ro", "new:/b/new")))

	s.run(db("a:/a", "b:/b:ro"))
	require.Contains(t, s.refusal(db("a:/a")), "wrote to ./b")
}

func TestTheRevertOfARenameKeepsWhatTheSuccessorWrote(t *testing.T) {
	s := newSite(t)
	s.run(db("old:/data"))
	s.write("old/db", "given up")
	renamed := db("new:/data")
	renamed.Name, renamed.consent.EmptyVolumes = "renamed", true
	require.NoError(t, s.survey(renamed).keepData(t.Context()))
	s.run(renamed)
	s.write("new/db", "rows")

	v := s.survey(db("old:/data"))
	require.NoError(t, v.keepData(t.Context()))
	require.Equal(t, filesPrefix+"project/new", v.services[0].volumes()[0].Source)
}

func TestARevertTakesBackAnOverwriteThatWasNotBuiltOn(t *testing.T) {
	for written, want := range map[string]string{"data/pid": "rows", "data/db-wal": "other", "data/db": "later"} {
		s := newSite(t)
		first, second := db("data:/data", "data/db=seed"), db("data:/data", "data/db=other")
		s.run(first)
		s.write("data/db", "rows")
		second.consent.ReplaceFiles = true
		require.NoError(t, s.survey(second).seeds().noteOverwrites(second, []service{second}))
		s.run(second)
		s.write(written, "later")

		v := s.survey(first)
		v.restores = true
		require.NoError(t, v.shipment().deliver(first))
		require.Equal(t, want, s.read("data/db"), written)
	}
}

func TestAConsentDoesNotComeBack(t *testing.T) {
	s := newSite(t)
	require.NoError(t, os.MkdirAll(s.l.Path(), 0o700))
	counts := func(document string, revision int) bool {
		services := []service{{consent: project.Consent{EmptyVolumes: revision > 0, Revision: revision}}}
		require.NoError(t, dropSpentConsents(s.l, document, services, mode{trial: true}))
		return services[0].consent.EmptyVolumes
	}
	require.True(t, counts("a", 2))
	require.True(t, counts("a", 2), "in the next turn of the rollout")
	require.False(t, counts("b", 0))
	require.False(t, counts("a", 2))
	require.True(t, counts("c", 5))
}

func TestAServiceThatGetsAnEarlierNameAbandonsNothing(t *testing.T) {
	s := newSite(t)
	s.run(db("first:/data"))
	renamed := db("second:/data")
	renamed.Name, renamed.changed = "renamed", true
	v := s.survey(renamed)
	v.document = "rename"
	require.NoError(t, v.removeOthers(t.Context()))
	s.run(renamed)
	s.write("second/db", "rows")
	require.Contains(t, s.refusal(db("first:/data")), "service renamed wrote to ./second")
}

func TestAConfigThatWasEditedOnTheNodeIsReportedAndADeletedOneReturns(t *testing.T) {
	s := newSite(t)
	one := db("conf:/conf:ro", "conf/a=1", "conf/b=1", "conf/c=1")
	s.run(one)
	s.write("conf/a", "edited")
	require.NoError(t, os.Remove(s.path("conf/b")))
	require.Equal(t, []string{"project/conf/a", "project/conf/b"}, s.survey(one).seeds().editedByHand(one))
	s.run(one)
	require.Equal(t, "edited 1", s.read("conf/a")+" "+s.read("conf/b"))
}
