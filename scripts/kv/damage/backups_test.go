//go:build full

package damage

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/stretchr/testify/require"
)

// A span is a line of `backup list`.
type span struct {
	Store    string `json:"store_id"`
	Chain    string
	From, To struct{ Revision int64 }
}

func (w *world) spans() (spans []span) {
	got := w.kvctl(nil, "backup", "list", w.target, "-w", "json")
	require.NoError(w.t, json.Unmarshal([]byte(got.out), &spans), got.errors)
	return spans
}

// objects returns those of a kind, the oldest first.
func (w *world) objects(kind string) []string {
	paths, err := filepath.Glob(filepath.Join(w.target, "*", kind+"-*"))
	require.NoError(w.t, err)
	slices.SortFunc(paths, func(a, b string) int { return strings.Compare(filepath.Base(a), filepath.Base(b)) })
	return paths
}

func (w *world) snapshots() []string { return w.objects("snapshot") }

func (w *world) clearTarget() {
	entries, err := os.ReadDir(w.target)
	require.NoError(w.t, err)
	for _, entry := range entries {
		require.NoError(w.t, os.RemoveAll(filepath.Join(w.target, entry.Name())))
	}
	clear(w.spoiled)
}

// awaitBackups waits until they have the last acknowledged write.
func (w *world) awaitBackups() error {
	isCurrent := func(m *member) bool { return int64(m.metric("kvd_backup_revision")) >= max(w.revision(), 1) }
	if !eventually(func() bool { return slices.ContainsFunc(w.members, isCurrent) }) {
		return violated("backups stop", "they do not reach revision %d", w.revision())
	}
	return nil
}

// checkContinued follows the restart of an intact member.
func (w *world) checkContinued(before []string) error {
	if err := w.awaitBackups(); err != nil {
		return err
	}
	if len(w.members) > 1 || len(before) == 0 { // one of three may have begun with a snapshot, and lack the log
		return nil
	}
	spans := w.spans()
	if n := len(spans); n > 1 && spans[n-1].From.Revision > spans[n-2].To.Revision+1 && !slices.Contains(before, w.snapshots()[len(w.snapshots())-1]) {
		return violated("a restart leaves a gap in the backups", "%+v", spans)
	}
	if now := w.snapshots(); len(now) > len(before) {
		return violated("a restart takes a snapshot", "there were %d, and are %d", len(before), len(now))
	}
	return nil
}

// spoil takes KIND FAULT OBJECT PLACE, the last two as fractions.
func (w *world) spoil(words []string) error {
	paths := w.objects(words[0])
	if len(paths) == 0 {
		w.Skipped()
		return nil
	}
	path := paths[w.choose(len(paths), words[2])]
	if w.spoiled[path] == "" {
		w.spoiled[path] = words[1]
		w.mangle(path, words[1], words[3])
	}
	return nil
}

// onBackups runs kvctl with the read errors that the objects have.
func (w *world) onBackups(args ...string) outcome {
	var below []string
	for path, fault := range w.spoiled {
		switch {
		case fault != "unreadable":
		case below == nil:
			below = w.failReads(path, "1+")
		default:
			below = append(below, "--trace-path="+path)
		}
	}
	return w.kvctl(below, append([]string{"backup"}, args...)...)
}

// verify restores what `list` offers. That must work if `verify` says so, or if there is a way.
func (w *world) verify() error {
	spans := w.spans()
	verdict := w.onBackups("verify", w.target)
	if len(spans) == 0 {
		return nil
	}
	if !verdict.ok && len(w.spoiled) == 0 && w.hurt == nil && len(w.members) == 1 {
		return violated("intact backups do not verify", "%s%s", verdict.out, verdict.errors)
	}
	for i, s := range spans {
		if i > 0 && s.Store == spans[i-1].Store && s.From.Revision > spans[i-1].To.Revision+1 && verdict.ok && !strings.Contains(verdict.out, "gap") {
			if w.restoreAt(s.Store, s.From.Revision-1) != nil {
				return violated("verify does not name a gap", "%+v: %s", spans, verdict.out)
			}
		}
		for _, revision := range slices.Compact([]int64{(s.From.Revision + s.To.Revision) / 2, s.To.Revision}) {
			switch err := w.restoreAt(s.Store, revision); {
			case err == nil:
			case err.isWrong:
				return violated("a wrong restore", "%s", err.text)
			case verdict.ok:
				return violated("verified backups do not restore", "%s", err.text)
			case w.hasWay(s, revision):
				return violated("a restore does not go around a bad snapshot", "%s", err.text)
			}
		}
	}
	return nil
}

// hasWay reports whether a span has an intact snapshot before a revision, and only intact logs after it.
func (w *world) hasWay(s span, revision int64) bool {
	revisionOf := func(path string) (revision int64) {
		_, err := fmt.Sscanf(strings.Split(filepath.Base(path), "-")[3], "r%d", &revision)
		require.NoError(w.t, err)
		return revision
	}
	return slices.ContainsFunc(w.snapshots(), func(snapshot string) bool {
		first := revisionOf(snapshot)
		isInSpan := filepath.Base(filepath.Dir(snapshot)) == s.Chain && s.From.Revision <= first && first <= revision
		isBadLog := func(log string) bool { return w.spoiled[log] != "" && revisionOf(log) >= first }
		return isInSpan && w.spoiled[snapshot] == "" && !slices.ContainsFunc(w.objects("log"), isBadLog)
	})
}

type restoreFailure struct {
	text    string
	isWrong bool // it has claimed success
}

func (w *world) restoreAt(store string, revision int64) *restoreFailure {
	m := &member{data: filepath.Join(w.dir, "restored"), url: "http://127.0.0.1:2409", peer: "http://127.0.0.1:2509", log: filepath.Join(w.dir, "restored.log")}
	require.NoError(w.t, os.RemoveAll(m.data))
	got := w.onBackups("restore", w.target, "--store-id", store, "--to-revision", fmt.Sprint(revision), "--data-dir", m.data)
	if !got.ok {
		return &restoreFailure{text: fmt.Sprintf("revision %d: %.400s", revision, got.errors)}
	}
	w.run(m, nil)
	defer m.end(syscall.SIGKILL)
	var content map[string]string
	var err error
	eventually(func() bool {
		content, err = m.content()
		return err == nil || !m.runs()
	})
	if err == nil {
		err = w.checkAll(content, revision, nil)
	}
	if err != nil {
		return &restoreFailure{fmt.Sprintf("revision %d: %v", revision, err), true}
	}
	return nil
}

// fullTarget fills the target just beyond its limit, with backups that are about to expire.
func (w *world) fullTarget() error {
	if w.hurt != nil || len(w.spoiled) > 0 {
		w.Skipped()
		return nil
	}
	withRetention := func(retention string) error {
		w.retention = retention
		for _, m := range w.members {
			m.end(syscall.SIGTERM)
			w.launch(m)
			if err := w.awaitHealth(); err != nil {
				return err
			}
		}
		return nil
	}
	if err := withRetention("3s"); err != nil {
		return err
	}
	m := w.members[0]
	for key := range 2 {
		if !eventually(func() bool { return w.tryFill(m, key*fillCount, 4000) == nil && w.ask(m, "backup", "now").ok }) {
			return violated("backups stop", "%s", w.ask(m, "backup", "now").errors)
		}
	}
	const limit = 64<<20/5 + 4<<20 // what backups leave free
	undo := w.ballast(w.target, limit-2*pageSize)
	var err error
	if len(w.snapshots()) > 1 && w.tryPut(m, 0, 500) == nil && w.awaitBackups() != nil {
		err = violated("a full target stays full", "it has %d snapshots", len(w.snapshots()))
	}
	undo()
	if failed := withRetention("1h"); err == nil {
		err = failed
	}
	return err
}
