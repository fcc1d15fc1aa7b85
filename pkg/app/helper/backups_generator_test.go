//go:build full

package helper_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// This file generates deploys, backups, restores and damage to a repository, on a real node with the real restic. Crashes in the
// middle of a restore are generated in internal/execute.

var backupSteps = flag.Int("backups.steps", 24, "of TestGeneratedBackups")

// A sight is what the service shows: the version of its image, and its rows.
type sight struct{ version, rows string }

// A memento is what the oracle knows of a snapshot.
type memento struct {
	sight
	id      string
	isSound bool // it was called backed up, and nothing has been damaged since
}

type archivist struct {
	*node
	dir       string // of the repository
	restic    string // begins a command of plain restic
	settings  string // begin the settings of the backups
	random    *rand.Rand
	want      sight
	displaced *sight
	saved     []memento // the oldest first
	isDamaged bool
	step      int
}

func TestGeneratedBackups(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	a := &archivist{node: v.newLab().first, dir: v.dir + "/db", restic: v.plain("db"), settings: v.settings("db") + ", "}
	a.live()
}

func TestGeneratedBackupsOfTheCluster(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	a := &archivist{node: v.newLab().first, dir: v.dir + "/shop"}
	a.says(v.setting())
	a.restic = `eval "$(appctl backups -p shop --show-password)"; ` + v.restic + " --no-cache -q "
	a.live()
}

func (a *archivist) live() {
	t := a.t
	a.random = rand.New(rand.NewPCG(need.Seed(t), 0))
	a.upgrade()
	a.backUp()
	deck := []func(){a.upgrade, a.upgrade, a.backUp, a.backUp, a.restoreLatest, a.restoreLatest, a.restoreAny, a.restoreAny, a.undo, a.damage, a.repair, a.backUp, a.tidy}
	for i := range *backupSteps {
		if i%len(deck) == 0 {
			a.random.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
		}
		a.step++
		row := fmt.Sprint("row", a.step)
		a.inside("db", "echo "+row+" >>/data/rows")
		a.want.rows += row + "\n"
		deck[i%len(deck)]()
		require.Equal(t, a.want, sight{a.inside("db", "cat /version"), a.inside("db", "cat /data/rows") + "\n"}, "step %d", a.step)
		require.Equal(t, "constant", a.inside("db", "cat /data/shared"))
	}
}

func (a *archivist) attempt(script string, mayFail bool) (hasSucceeded bool) {
	output, err := a.try(script)
	a.t.Logf("%d: %s: %s", a.step, script, output)
	require.True(a.t, err == nil || mayFail, "it has failed without a cause")
	return err == nil
}

// listed asks plain restic for the snapshots, with the oldest first.
func (a *archivist) listed() []string {
	return regexp.MustCompile(`(?m)^[0-9a-f]{8}\b`).FindAllString(a.sh(a.restic+"snapshots --no-lock --compact"), -1)
}

// save runs a command that takes a backup. A command that fails may leave a snapshot too.
func (a *archivist) save(script string) bool {
	hasSucceeded := a.attempt(script, a.isDamaged)
	ids := a.listed()
	if hasSucceeded || len(ids) > len(a.saved) {
		require.Len(a.t, ids, len(a.saved)+1)
		a.saved = append(a.saved, memento{a.want, ids[len(ids)-1], hasSucceeded})
	}
	return hasSucceeded
}

func (a *archivist) backUp() { a.save(backUp) }

// upgrade brings another image, and a migration that leaves a row each time that it runs. All snapshots share one file.
func (a *archivist) upgrade() {
	version := fmt.Sprint("v", a.step)
	a.push("app:"+version, version)
	set := a.deploy("shop", `
x-version: &version {image: '127.0.0.1:5000/app:`+version+`', volumes: ['data:/data']}
volumes: {data: }
services:
  migrate: {<<: *version, command: [sh, -c, 'cat /version >>/data/rows; echo constant >/data/shared']}
  db:
    <<: [*version, *app]
    depends_on: {migrate: {condition: service_completed_successfully}}
    x-corebox: {backup: {`+a.settings+`trial: always}}`)
	if a.step == 0 {
		a.says(set)
	} else if !a.save(set) {
		return
	}
	a.want = sight{version, a.want.rows + version + "\n"}
}

func (a *archivist) restoreLatest() { a.restore(a.saved[len(a.saved)-1], "") }

func (a *archivist) restoreAny() {
	from := a.saved[a.random.IntN(len(a.saved))]
	options := "--snapshot " + from.id
	if a.random.IntN(3) == 0 {
		from.version = a.want.version
		options += " --data-only"
	}
	a.restore(from, options)
}

func (a *archivist) restore(from memento, options string) {
	if a.attempt(restore+options, !from.isSound) {
		a.displaced, a.want = new(a.want), from.sight
	}
}

func (a *archivist) undo() {
	if a.attempt(restore+"--undo", a.displaced == nil) {
		require.NotNil(a.t, a.displaced)
		a.want, *a.displaced = *a.displaced, a.want
	}
}

// tidy has nothing to delete, because every leftover of this application is a copy that a restore has displaced.
func (a *archivist) tidy() {
	require.NotContains(a.t, a.says("appctl leftovers -p shop --delete --yes"), "deleted")
}

// damage deletes, cuts or alters a pack or an index. Their names are random, so it chooses by age.
func (a *archivist) damage() {
	names := strings.Fields(a.sh("cd " + a.dir + "; ls -t data/*/* index/*"))
	name := filepath.Join(a.dir, names[a.random.IntN(len(names))])
	content, err := os.ReadFile(name)
	require.NoError(a.t, err)
	kind := []string{"delete", "cut", "alter"}[a.random.IntN(3)]
	a.t.Logf("%d: %s %s", a.step, kind, name)
	switch kind {
	case "delete":
		err = os.Remove(name)
	case "cut":
		err = os.Truncate(name, int64(len(content)/2))
	case "alter":
		slices.Reverse(content[:len(content)/2])
		err = os.WriteFile(name, content, 0o400)
	}
	require.NoError(a.t, err)
	a.isDamaged = true
	for i := range a.saved {
		a.saved[i].isSound = false
	}
}

// repair takes the first step that a failed check advises. If the damage outlasts that, it may begin a new repository.
func (a *archivist) repair() {
	restic := a.restic
	a.isDamaged = !a.attempt(restic+"repair index; "+restic+"check --read-data", a.isDamaged)
	if a.isDamaged && a.random.IntN(2) == 0 {
		a.sh("rm -r " + a.dir + "/*")
		a.isDamaged, a.saved = false, nil
		a.backUp()
	}
}
