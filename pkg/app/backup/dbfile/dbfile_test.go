package dbfile

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/storage"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/containerfs"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

const target = "/shop.db"

// mounted returns a file that a running container has at target. The container's own layer is the file's directory.
func mounted(t testing.TB) File {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	return File{Path: dir + target, Views: []View{viewIn(dir, dir+target)}}
}

func viewIn(layer, file string, others ...spec.MountedPlace) View {
	c := container.InspectResponse{GraphDriver: &storage.DriverData{Data: map[string]string{"UpperDir": layer}}}
	return View{ID: layer, Target: target, FS: containerfs.Of(c, append(others, spec.MountedPlace{Target: target, Path: file}))}
}

// A session is the real sqlite3 with an open connection.
type session struct {
	t   testing.TB
	cmd *exec.Cmd
	in  io.Writer
	out *bufio.Reader
}

func connect(t testing.TB, name string) *session {
	need.Programs(t, "sqlite3")
	s := &session{t: t, cmd: exec.Command("sqlite3", "-batch", "-bail", name)}
	in, err := s.cmd.StdinPipe()
	require.NoError(t, err)
	out, err := s.cmd.StdoutPipe()
	require.NoError(t, err)
	s.in, s.out, s.cmd.Stderr = in, bufio.NewReader(out), os.Stderr
	require.NoError(t, s.cmd.Start())
	t.Cleanup(s.kill)
	return s
}

// do returns when the statements have run.
func (s *session) do(statements string) {
	_, err := fmt.Fprintln(s.in, statements+"; select 'done';")
	require.NoError(s.t, err)
	for line := ""; line != "done\n"; {
		line, err = s.out.ReadString('\n')
		require.NoError(s.t, err, statements)
	}
}

func (s *session) kill() {
	_ = s.cmd.Process.Kill() // it may be gone
	_ = s.cmd.Wait()         // it was killed
}

func query(t testing.TB, name, statements string) string {
	output, err := exec.Command("sqlite3", "-batch", name, statements).CombinedOutput()
	require.NoError(t, err, "%s", output)
	return strings.TrimSpace(string(output))
}

func read(t testing.TB, name string) []byte {
	content, err := os.ReadFile(name)
	require.NoError(t, err)
	return content
}

// clone copies a database with whichever journals it has.
func clone(t testing.TB, from string) File {
	to := mounted(t)
	for _, suffix := range []string{"", rollbackSuffix, walSuffix} {
		if content, err := os.ReadFile(from + suffix); err == nil {
			require.NoError(t, os.WriteFile(to.Path+suffix, content, 0o600))
		}
	}
	return to
}

// folded returns the path of a backup's copy, which has no journal beside it.
func folded(t testing.TB, f File) string {
	name := mounted(t).Path
	require.NoError(t, os.WriteFile(name, read(t, f.Path), 0o600))
	require.NoError(t, f.FoldCopy(t.Context(), name))
	return name
}

func pick[T string | int](random *rand.Rand, choices ...T) T {
	return choices[random.IntN(len(choices))]
}

// tear cuts a journal short or changes a byte, as a power cut may. It spares the headers, which are written at once.
func tear(t *testing.T, random *rand.Rand, name string) {
	const spared = 512
	content, _ := os.ReadFile(name) // the other kind of journal is missing
	if len(content) <= spared {
		return
	}
	at := spared + random.IntN(len(content)-spared)
	if strings.HasSuffix(name, walSuffix) && random.IntN(2) == 0 {
		content[at] ^= 1
	} else {
		content = content[:at]
	}
	require.NoError(t, os.WriteFile(name, content, 0o600))
}

func TestAFoldEqualsTheRecoveryOfSQLite(t *testing.T) {
	random := rand.New(rand.NewPCG(need.Seed(t), 0))
	changed := map[string]int{}
	for round := range 12 {
		mode := []string{"wal", "delete", "wal", "persist", "wal", "truncate"}[round%6]
		live := mounted(t).Path
		s := connect(t, live)
		steps := fmt.Sprintf("pragma page_size = %d; pragma auto_vacuum = %d; pragma journal_mode = %s; pragma synchronous = %s; pragma cache_size = 4; pragma wal_autocheckpoint = %d;"+
			"create table orders (id integer primary key, item); create index items on orders (item); insert into orders (item) select printf('%%.*c', 2000, 'a') || value from generate_series(1, 300)",
			pick(random, 512, 1024, 4096, 65536), pick(random, 0, 1), mode, pick(random, "off", "normal", "full"), pick(random, 0, 50, 1000))
		s.do(steps)
		committed := ""
		for range 4 {
			change := pick(random,
				fmt.Sprintf("insert into orders (item) select printf('%%.*c', %d, 'b') || value from generate_series(1, %d)", random.IntN(5000), random.IntN(200)),
				fmt.Sprintf("update orders set item = item || 'c' where id %% %d = 0", 1+random.IntN(3)),
				fmt.Sprintf("delete from orders where id %% 5 = %d", random.IntN(5)))
			between := pick(random, "select 1", "select 1", "pragma wal_checkpoint", "pragma wal_checkpoint(truncate)", "vacuum")
			end := pick(random, "commit", "commit", "rollback")
			for _, step := range []string{between, "begin; " + change, end} {
				steps += "; " + step
				s.do(step)
				if step == between {
					s.do(".once " + live + ".sum\n.sha3sum\n")
					committed = strings.TrimSpace(string(read(t, live+".sum")))
				}
				crashed := clone(t, live)
				isTorn := random.IntN(4) == 0
				if isTorn {
					tear(t, random, crashed.Path+walSuffix)
					tear(t, random, crashed.Path+rollbackSuffix)
				}
				ours := folded(t, crashed)
				result := read(t, ours)
				if !bytes.Equal(result, read(t, crashed.Path)) {
					changed[mode]++
				}
				if !isTorn && step != "commit" {
					require.Equal(t, "ok", query(t, ours, "pragma integrity_check"), steps)
					require.Equal(t, committed, query(t, ours, ".sha3sum"), steps)
				}
				_ = exec.Command("sqlite3", crashed.Path, "pragma schema_version; pragma wal_checkpoint").Run() // a torn database may stay damaged
				if _, err := os.Stat(crashed.Path + walSuffix); !isTorn || err != nil {
					require.True(t, bytes.Equal(read(t, crashed.Path), result), "torn: %v, after %s", isTorn, steps)
				}
			}
		}
		s.kill()
	}
	require.NotZero(t, changed["wal"], "no log had a commit")
	require.NotZero(t, changed["delete"]+changed["persist"]+changed["truncate"], "no rollback journal was hot")
}

const (
	inLog = "pragma journal_mode = wal; create table orders (id); insert into orders values (1); pragma wal_checkpoint; insert into orders values (2), (3)"
	// unfinished has written pages of an open transaction to the database.
	unfinished = "create table orders (id); insert into orders values (1), (2), (3); pragma cache_size = 1; begin; delete from orders;" +
		"insert into orders select zeroblob(4000) from generate_series(1, 30)"
	count = "select count(*) from orders"
)

// killed returns a file whose container has exited without closing it.
func killed(t testing.TB, statements string) File {
	f := mounted(t)
	s := connect(t, f.Path)
	s.do(statements)
	s.kill()
	f.Views[0].Exited = time.Now()
	return f
}

// touch changes a file after its container has exited. The kernel's time for files advances in steps.
func touch(t *testing.T, f File) {
	require.Eventually(t, func() bool {
		var info unix.Stat_t
		return os.Chtimes(f.Path, time.Now(), time.Now()) == nil && unix.Stat(f.Path, &info) == nil && time.Unix(info.Ctim.Unix()).After(f.Views[0].Exited)
	}, time.Minute, time.Millisecond)
}

func TestSettleLeavesOneCompleteFile(t *testing.T) {
	for _, statements := range []string{inLog, unfinished} {
		f := killed(t, statements)
		require.True(t, f.HasJournal())
		require.Equal(t, "3", query(t, folded(t, f), count))
		kept, err := f.Settle(t.Context(), f.Views[0])
		require.NoError(t, err)
		require.Empty(t, kept)
		require.False(t, f.HasJournal())
		require.Equal(t, "3\nok", query(t, f.Path, count+"; pragma integrity_check"))
	}
}

func TestAJournalFromAnotherHostCompletesItsCopy(t *testing.T) {
	for statements, suffix := range map[string]string{inLog: walSuffix, unfinished: rollbackSuffix} {
		f, received := killed(t, statements), mounted(t).Path
		require.NoError(t, os.WriteFile(received, read(t, f.Path), 0o600))
		require.NoError(t, FoldReceived(t.Context(), received, transfer.SQLiteJournal{Suffix: suffix, Content: read(t, f.Path+suffix)}))
		require.Equal(t, "3", query(t, received, count))
	}
}

func TestTheJournalOfARunningContainerStays(t *testing.T) {
	f := mounted(t)
	connect(t, f.Path).do(inLog)
	before := read(t, f.Path)
	_, err := f.Settle(t.Context(), f.Views[0])
	require.NoError(t, err)
	require.True(t, f.HasJournal())
	require.Equal(t, before, read(t, f.Path))
}

func TestAnInterruptedSettleIsFinished(t *testing.T) {
	f := killed(t, inLog)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := f.Settle(ctx, f.Views[0])
	require.ErrorIs(t, err, context.Canceled)
	touch(t, f) // as the first half of the fold does
	kept, err := f.Settle(t.Context(), f.Views[0])
	require.NoError(t, err)
	require.Empty(t, kept)
	require.Equal(t, "3", query(t, f.Path, count))
}

func TestAStaleJournalMeetsNoOtherData(t *testing.T) {
	for name, goOn := range map[string]func(*testing.T, *File){
		"the file has changed": func(t *testing.T, f *File) { touch(t, *f) },
		"a later container has opened it": func(t *testing.T, f *File) {
			later := viewIn(t.TempDir(), f.Path)
			later.Started = time.Now()
			require.NoError(t, os.WriteFile(later.ID+target+walSuffix, nil, 0o600))
			f.Views = append(f.Views, later)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := killed(t, inLog)
			before, log := read(t, f.Path), read(t, f.Path+walSuffix)
			goOn(t, &f)
			require.Equal(t, before, read(t, folded(t, f)))
			kept, err := f.Settle(t.Context(), f.Views[0])
			require.NoError(t, err)
			require.Equal(t, before, read(t, f.Path))
			require.NoFileExists(t, f.Path+walSuffix)
			require.Len(t, kept, 1)
			require.Equal(t, log, read(t, kept[0]))
		})
	}
}

func TestAJournalInAVolumeStaysWhileItIsInUse(t *testing.T) {
	f := mounted(t)
	s := connect(t, f.Path)
	s.do(inLog)
	c := container.InspectResponse{GraphDriver: &storage.DriverData{Data: map[string]string{"UpperDir": t.TempDir()}}}
	places := []spec.MountedPlace{{Target: "/data", Path: filepath.Dir(f.Path)}, {Target: "/data" + target, Path: f.Path}}
	f.Views = []View{{FS: containerfs.Of(c, places), Target: "/data" + target, Exited: time.Now()}}
	_, err := f.Settle(t.Context(), f.Views[0])
	require.NoError(t, err)
	require.True(t, f.HasJournal())

	s.do("insert into orders values (4)")
	s.kill()
	touch(t, f)
	_, err = f.Settle(t.Context(), f.Views[0])
	require.NoError(t, err)
	require.False(t, f.HasJournal())
	require.Equal(t, "4", query(t, f.Path, count))
}

func TestAJournalThatIsMountedItselfIsLeftAlone(t *testing.T) {
	f := killed(t, inLog)
	require.False(t, viewIn(t.TempDir(), f.Path, spec.MountedPlace{Target: target + walSuffix, Path: f.Path + walSuffix}).HasJournal())
}

func TestASuperJournalDecidesWhetherATransactionHasCommitted(t *testing.T) {
	f := killed(t, unfinished)
	const super = "/main.db-mj01"
	sum := 0
	for _, b := range []byte(super) {
		sum += int(b)
	}
	trailer := fmt.Appendf(nil, "\x00\x04\x00\x01%s\x00\x00\x00%s\x00\x00%s%s", super, []byte{byte(len(super))}, []byte{byte(sum >> 8), byte(sum)}, journalMagic)
	require.NoError(t, os.WriteFile(f.Path+rollbackSuffix, append(read(t, f.Path+rollbackSuffix), trailer...), 0o600))
	require.Equal(t, read(t, f.Path), read(t, folded(t, f)))
	require.NoError(t, os.WriteFile(filepath.Dir(f.Path)+super, []byte("names"), 0o600))
	require.Equal(t, "3", query(t, folded(t, f), count))
}

func TestAJournalCannotInflateTheFile(t *testing.T) {
	f := killed(t, unfinished)
	journal := read(t, f.Path+rollbackSuffix)
	journal[16] = 0x7f // of the number of pages
	require.NoError(t, os.WriteFile(f.Path+rollbackSuffix, journal, 0o600))
	f.Views[0].Exited = time.Now()
	before := read(t, f.Path)
	require.ErrorIs(t, f.FoldCopy(t.Context(), clone(t, f.Path).Path), errForeign)
	kept, err := f.Settle(t.Context(), f.Views[0])
	require.NoError(t, err)
	require.Len(t, kept, 1)
	require.Equal(t, before, read(t, f.Path))
}

// FuzzFold checks that any journal keeps the file within its bound, and that a fold can be repeated.
func FuzzFold(f *testing.F) {
	for statements, suffix := range map[string]string{inLog: walSuffix, unfinished: rollbackSuffix} {
		f.Add(read(f, killed(f, "pragma page_size = 512; "+statements).Path+suffix), suffix == walSuffix)
	}
	f.Fuzz(func(t *testing.T, journal []byte, isWAL bool) {
		const size = 2048
		file, suffix := mounted(t), rollbackSuffix
		if isWAL {
			suffix = walSuffix
		}
		require.NoError(t, os.WriteFile(file.Path, make([]byte, size), 0o600))
		require.NoError(t, os.WriteFile(file.Path+suffix, journal, 0o600))
		if err := file.FoldCopy(t.Context(), file.Path); err != nil {
			require.ErrorIs(t, err, errForeign)
			require.Equal(t, make([]byte, size), read(t, file.Path))
			return
		}
		once := read(t, file.Path)
		require.LessOrEqual(t, len(once), size+len(journal)+maxPageSize)
		require.Equal(t, once, read(t, folded(t, file)))
	})
}
