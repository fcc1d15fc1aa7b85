package engine

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/shipping"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

func TestAMountFollowsTheProjectUntilItsServiceWritesToIt(t *testing.T) {
	for name, write := range map[string]func(site){
		"a change":   func(s site) { s.write("data/db", "rows") },
		"a new file": func(s site) { s.write("data/db-journal", "rows") },
		"a deletion": func(s site) { require.NoError(t, os.Remove(s.path("data/db"))) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.run(db("data:/data", "data/db=first"))
			require.Empty(t, s.refusal(db("data:/data", "data/db=second")))
			s.run(db("data:/data", "data/db=second"))
			require.Equal(t, "second", s.read("data/db"))

			write(s)
			live := s.read("data/db") + s.read("data/db-journal")
			require.Empty(t, s.refusal(db("data:/data", "data/db=second")))
			for _, next := range []spec.Service{
				db("data:/data", "data/db=third"),
				db("data:/data", "data/db=second", "data/db-journal=stale"),
				db("data:/data:ro", "data/db=third"),
			} {
				require.Contains(t, s.refusal(next), "has written to ./data")
				s.revert(next)
				require.Equal(t, live, s.read("data/db")+s.read("data/db-journal"))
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
	unchanged := next
	unchanged.Changed = false
	require.Empty(t, s.refusal(unchanged), "the trial is of another service")
	next.Consent.KeepFiles = true
	s.run(next)
	require.Equal(t, "rows", s.read("app.db"))
	require.Empty(t, s.refusal(db("app.db:/app.db", "app.db=other")))

	next.Consent = project.Consent{ReplaceFiles: true} // the operator has changed their mind
	s.run(next)
	require.Equal(t, "other", s.read("app.db"))
	s.revert(db("app.db:/app.db", "app.db=other"))
	require.Equal(t, "rows", s.read("app.db"))
	s.run(next)
	require.Equal(t, "other", s.read("app.db"))
	s.write("app.db", "rows")
	s.run(next)
	require.Equal(t, "rows", s.read("app.db"))

	next = db("app.db:/app.db", "app.db=backup")
	next.Consent.ReplaceFiles = true
	require.Empty(t, s.refusal(next))
	s.run(next)
	require.Equal(t, "backup", s.read("app.db"))
}

func TestAConfigBesideOrInsideDataStillChanges(t *testing.T) {
	s := newSite(t)
	revision := func(text string) spec.Service {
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
	for want, next := range map[string]spec.Service{
		"it wrote to ./b, at /b":         db("a:/a"),
		"it wrote to ./a, at /a":         db("b:/a", "a:/b"),
		"it wrote to ./a/sub, at /a/sub": db("a:/a", "b:/b", "new:/a/sub"),
		"service db wrote to ./a":        renamed,
	} {
		require.Contains(t, s.refusal(next), want)

		require.Equal(t, next.Name == "db", s.refusal(s.plan(spec.Revert, next).Services[0]) == "", "%s: only its own data is handed to a service", want)

		next.Consent.EmptyVolumes = true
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
	renamed.Name, renamed.Consent.EmptyVolumes = "renamed", true
	s.run(renamed)
	s.write("new/db", "rows")

	require.Equal(t, "project/new", s.plan(spec.Revert, db("old:/data")).Services[0].Mounts[0].Shipped)
}

func TestARevertTakesBackAnOverwriteThatWasNotBuiltOn(t *testing.T) {
	for written, want := range map[string]string{"data/pid": "rows", "data/db-wal": "other", "data/db": "later"} {
		s := newSite(t)
		first, second := db("data:/data", "data/db=seed"), db("data:/data", "data/db=other")
		s.run(first)
		s.write("data/db", "rows")
		second.Consent.ReplaceFiles = true
		s.run(second)
		s.write(written, "later")

		require.Equal(t, written != "data/pid", strings.Contains(s.refusal(first), "has written"), written)
		s.revert(first)
		require.Equal(t, want, s.read("data/db"), written)
	}
}

func TestAServiceThatGetsAnEarlierNameAbandonsNothing(t *testing.T) {
	s := newSite(t)
	s.run(db("first:/data"))
	renamed := db("second:/data")
	renamed.Name, renamed.Changed = "renamed", true
	s.document = "rename"
	s.run(renamed)
	s.document = "back"
	s.write("second/db", "rows")
	require.Contains(t, s.refusal(db("first:/data")), "service renamed wrote to ./second")
}

func TestAConfigThatWasEditedOnTheNodeIsReportedAndADeletedOneReturns(t *testing.T) {
	s := newSite(t)
	one := db("conf:/conf:ro", "conf/a=1", "conf/b=1", "conf/c=1")
	s.run(one)
	s.write("conf/a", "edited")
	require.NoError(t, os.Remove(s.path("conf/b")))
	tree, err := shipping.Open(s.observe(spec.Request{Services: []spec.Service{one}}))
	require.NoError(t, err)
	require.Equal(t, []string{"project/conf/a", "project/conf/b"}, tree.EditedByHand(one))
	s.run(one)
	require.Equal(t, "edited 1", s.read("conf/a")+" "+s.read("conf/b"))
}

func TestOwnersFollowTheProjectInPlace(t *testing.T) {
	need.Root(t)
	s := newSite(t)
	ownedBy := func(uid int) spec.Service {
		one := db("conf:/conf:ro", "conf/a=1", "data:/data")
		projecttest.Set(one.Service, "x-corebox-owners", spec.Encode(map[string]project.Owner{"project/conf/a": {UID: uid, GID: 7, Perm: 0o640}, "project/data": {UID: uid, GID: 7, Perm: 0o700}}))
		return spec.Decode(*one.Service)
	}
	stat := func(name string) *syscall.Stat_t {
		info, err := os.Stat(s.path(name))
		require.NoError(t, err)
		return info.Sys().(*syscall.Stat_t)
	}
	describe := func(name string) string {
		return fmt.Sprintf("%d:%d %o", stat(name).Uid, stat(name).Gid, stat(name).Mode&0o777)
	}
	owners := func() string { return describe("conf/a") + ", " + describe("data") }

	s.run(ownedBy(1000))
	require.Equal(t, "1000:7 640, 1000:7 700", owners())
	mounted := stat("conf/a").Ino
	s.run(db("conf:/conf:ro", "conf/a=1", "data:/data"))
	require.Equal(t, "0:0 644, 0:0 755", owners())
	s.run(ownedBy(1001))
	require.Equal(t, "1001:7 640, 1001:7 700", owners())
	require.Equal(t, mounted, stat("conf/a").Ino)
	require.Equal(t, spec.Render("shop", "", spec.Request{Services: []spec.Service{ownedBy(1000)}}), spec.Render("shop", "", spec.Request{Services: []spec.Service{ownedBy(1001)}}), "the service would restart")

	colleagues := ownedBy(1001)
	colleagues.Owners["project/data"] = project.Owner{UID: 1002, GID: 7, Perm: 0o755, Initial: true}
	s.run(colleagues)
	require.Equal(t, "1001:7 700", describe("data"))

	require.NoError(t, os.Chown(s.path("data"), 33, 33))
	s.run(ownedBy(1003))
	require.Equal(t, "33:33 700", describe("data"), "the service has chosen that")
	s.write("data/db", "rows")
	s.run(ownedBy(1000))
	require.Equal(t, "1000:7 640, 33:33 700", owners())
}

func TestAConsentDoesNotComeBack(t *testing.T) {
	s := newSite(t)
	counts := func(document string, revision int) bool {
		one := db()
		one.Consent, s.document = project.Consent{EmptyVolumes: revision > 0, Revision: revision}, document
		p := s.plan(spec.Trial, one)
		s.carryOut(p)
		return p.Services[0].Consent.EmptyVolumes
	}
	require.True(t, counts("a", 2))
	require.True(t, counts("a", 2), "in the next turn of the rollout")
	require.False(t, counts("b", 0))
	require.False(t, counts("a", 2))
	require.True(t, counts("c", 5))
}

func TestStateThatCannotBeReadStopsAChange(t *testing.T) {
	const names = "state.json held.json journal.json places.db volumes.db consents.json images.json " +
		"files.json files.next.json replaced.json overwritten.json withheld.json owners.json"
	for name := range strings.FieldsSeq(names) {
		for _, content := range []string{"", `{"services": ["d`, "7"} {
			s := newSite(t)
			require.NoError(t, os.WriteFile(s.l.Path(name), []byte(content), 0o600))
			facts := s.observe(spec.Request{Services: []spec.Service{db()}})
			_, err := decide.Make(facts, false)
			require.ErrorContains(t, err, "cannot read "+s.l.Path(name))
			_, err = decide.Install(facts, nil, nil)
			require.Error(t, err, name)
			_, err = decide.Release(facts)
			require.Error(t, err, name)
			_, err = decide.OneOff(facts, "db")
			require.Error(t, err, name)
		}
	}
	s := newSite(t)
	require.NoError(t, os.WriteFile(s.l.Path(project.StateFile), []byte(`{"version": 2}`), 0o600))
	require.ErrorContains(t, s.observe(spec.Request{}).Unreadable, "it has version 2")
}
