package engine

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// app is a directory of code, in which the service has changed its database, deleted a file, and made uploads.
func app(files ...string) spec.Service {
	return db(append([]string{"app:/app", "app/app.db=seed", "app/setup/installer=1", "app/uploads/.gitkeep="}, files...)...)
}

func siteWithApp(t *testing.T) site {
	s := newSite(t)
	s.run(app("app/main.py=1", "app/old.py=1"))
	s.write("app/app.db", "rows")
	s.write("app/uploads/photo", "theirs")
	s.write("app/cache/page", "theirs")
	require.NoError(t, os.RemoveAll(s.path("app/setup")))
	return s
}

func TestCodeIsEditedBesideWhatItsServiceHasWritten(t *testing.T) {
	s := siteWithApp(t)
	has := func() string {
		return s.read("app/main.py") + s.read("app/lib/new.py") + " " + s.read("app/old.py") + " " + s.read("app/app.db") + " " + s.read("app/setup/installer")
	}
	s.run(app("app/main.py=2", "app/lib/new.py=2"))
	require.Equal(t, "22 1 rows ", has())
	s.revert(app("app/main.py=1", "app/old.py=1"))
	require.Equal(t, "1 1 rows ", has(), "a revert takes back what was added")

	s.run(app("app/main.py=2", "app/lib/new.py=2"))
	s.run(app("app/main.py=2"))
	s.revert(app("app/main.py=2"))
	require.Equal(t, "22 1 rows ", has(), "a file that the project has dropped may be data by now")
}

func TestWhichFilesAreNotMergedIntoData(t *testing.T) {
	for _, file := range []string{"app/uploads/photo=", "app/uploads/other=", "app/cache/other=", "app/app.db-wal=", "app/cache/page/file="} {
		s := siteWithApp(t)
		next := app("app/main.py=2", "app/old.py=1", file)
		require.Contains(t, s.refusal(next), "has written to ./app", file)
		s.revert(next)
		require.Equal(t, "1 theirs", s.read("app/main.py")+" "+s.read("app/uploads/photo"), file)
	}
}

func TestRestoredFilesGiveWayToTheProjectsOnRequest(t *testing.T) {
	s := newSite(t)
	present := db("app:/app", "app/main.py=2")
	s.run(present)
	s.write("app/main.py", "of the snapshot")
	record := s.observe(spec.Request{}).Record
	place := record.Data["db"].Places[0]
	record.NoteArrival(state.Arrival{Service: "db", Place: place, Location: place.Location, Revision: 2})
	require.NoError(t, record.Save(s.l))
	present.Consent = project.Consent{Arriving: true, Revision: 2}
	s.run(present)
	require.Equal(t, "of the snapshot", s.read("app/main.py"))

	present.Consent, s.document = project.Consent{ReplaceFiles: true, Revision: 3}, "next"
	s.run(present)
	require.Equal(t, "2", s.read("app/main.py"))
}
