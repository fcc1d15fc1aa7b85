package savepoint

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/writers"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

const app, others = writers.Application, writers.Others

// newSharedPlace is sealed, and has some files with the content "old".
func newSharedPlace(t *testing.T, names ...string) (w *world, data string) {
	t.Parallel()
	w = newWorld(t)
	data = w.place()
	w.places[0].Source = data
	for _, name := range names {
		w.write(filepath.Join(data, name), 0, []byte("old"))
	}
	w.backUp(data, time.Minute)
	w.seal()
	return w, data
}

func contentsOf(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	for name, s := range stateOf(t, dir) {
		if s.Content != "" {
			content, err := os.ReadFile(filepath.Join(dir, name))
			require.NoError(t, err)
			all[name] = string(content)
		}
	}
	return all
}

func filesIn(dir string, names ...string) state.Files {
	for i := range names {
		names[i] = filepath.Join(dir, names[i])
	}
	return state.FilesOf(names)
}

func TestWhatOthersHaveWrittenStays(t *testing.T) {
	w, data := newSharedPlace(t, "db", "feed", "expired", "both", "moved/a", "moved/b", "untouched")
	for _, name := range []string{"db", "feed", "both", "upload", "cache/own", "cache/upload", "stray"} {
		w.write(filepath.Join(data, name), 0, []byte("new"))
	}
	w.run("rm", "-r", data+"/expired", data+"/moved")
	w.log = writers.Log{
		data + "/db":           {Content: app, Attributes: others},
		data + "/feed":         {Content: others, Attributes: app},
		data + "/expired":      {Entry: others},
		data + "/both":         {Content: app | others},
		data + "/upload":       {Entry: others, Content: others},
		data + "/cache":        {Entry: app},
		data + "/cache/upload": {Entry: others},
		data + "/moved":        {Entry: others},
		data + "/moved/a":      {Content: app},
		data + "/consumed":     {Entry: app | others},
		data + "/temporary":    {Entry: others},
		data + "/stray":        {Entry: writers.Unknown},
	}
	way := w.wayBack()
	want := map[string]string{"db": "old", "feed": "new", "both": "old", "upload": "new", "cache/upload": "new", "moved/a": "old", "untouched": "old"}
	require.Equal(t, want, contentsOf(t, data))
	require.Equal(t, map[string]string{"db": "new", "both": "new", "cache/own": "new", "stray": "new"}, contentsOf(t, way.Leftovers[0]))
	require.Equal(t, filesIn(data, "cache/upload", "expired", "feed", "moved/b", "upload"), way.Kept)
	require.Equal(t, filesIn(data, "both", "consumed", "moved/a"), way.Mixed)
	require.Equal(t, filesIn(data, "stray"), way.Unknown)
	require.Equal(t, way, w.wayBack(), "a repeated rollback says the same")
}

func TestAfterAPowerCutEachChangedFileIsNamed(t *testing.T) {
	w, data := newSharedPlace(t, "db", "deleted", "untouched")
	earlier := stateOf(t, data)
	w.write(data+"/db", 0, []byte("new"))
	w.write(data+"/dir/upload", 0, []byte("new"))
	require.NoError(t, os.Remove(data+"/deleted"))
	way := w.wayBack()
	require.Equal(t, earlier, stateOf(t, data))
	require.Equal(t, filesIn(data, "db", "deleted", "dir/upload"), way.Unknown)
	require.FileExists(t, way.Leftovers[0]+"/dir/upload")
}

func TestAFileOfOthersInTheWayOfAnEarlierOneIsNamed(t *testing.T) {
	w, data := newSharedPlace(t, "store")
	require.NoError(t, os.Remove(data+"/store"))
	w.write(data+"/store/upload", 0, []byte("new"))
	w.log = writers.Log{data + "/store": {Entry: app}, data + "/store/upload": {Entry: others}}
	way := w.wayBack()
	require.Equal(t, map[string]string{"store": "old"}, contentsOf(t, data))
	require.Equal(t, filesIn(data, "store/upload"), way.Mixed)
}

func TestWhatOthersWriteDuringTheDownloadStays(t *testing.T) {
	w, data := newSharedPlace(t, "db")
	require.NoError(t, os.Remove(data+"/db"))
	w.write(data+"/new/own", 0, []byte("new"))
	w.log = writers.Log{data + "/db": {Entry: app}, data + "/new": {Entry: app}}
	download := w.download
	w.download = func(from source, names []string, to string) error {
		w.write(data+"/new/upload", 0, []byte("new"))
		w.log[data+"/new/upload"] = writers.Writes{Entry: others}
		return download(from, names, to)
	}
	require.Equal(t, filesIn(data, "new/upload"), w.wayBack().Kept)
	require.Equal(t, map[string]string{"db": "old", "new/upload": "new"}, contentsOf(t, data))
}

func TestWhichPlacesOthersMayWriteTo(t *testing.T) {
	dir := newWorld(t).dir
	for name, c := range map[string]struct {
		place    spec.MountedPlace
		isOfNode bool
	}{
		"a bind mount":           {spec.MountedPlace{Source: dir, Path: dir}, true},
		"a volume with a device": {spec.MountedPlace{Volume: "v", Source: "/var/lib/docker/volumes/v/_data", Path: dir}, true},
		"a volume":               {spec.MountedPlace{Volume: "v", Source: dir, Path: dir}, false},
		"the project's files":    {spec.MountedPlace{Source: dir, Path: dir, Shipped: "project/conf"}, false},
	} {
		require.Equal(t, c.isOfNode, isOfNode(c.place), name)
	}
}
