package frozen

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/filechange"
)

// A fixture has a view, whose mount only child processes use.
type fixture struct {
	*View
	t  *testing.T
	at string
}

func try(dir, script string) (string, error) {
	out, err := exec.Command("sh", "-ec", "cd "+dir+"; "+script).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func sh(t *testing.T, dir, script string) string {
	t.Helper()
	out, err := try(dir, script)
	require.NoError(t, err, out)
	return out
}

// tree returns a directory whose files are settled for a view of viewOf.
func tree(t *testing.T, script string) string {
	t.Helper()
	dir := t.TempDir()
	if _, err := os.Stat("/dev/fuse"); err != nil || os.Geteuid() != 0 || !Suits(dir) {
		t.Skip("it needs root, FUSE, and temporary files on ext4, XFS or btrfs")
	}
	sh(t, dir, script)
	awaitTick(t)
	return dir
}

// awaitTick returns when the clock of change times has passed the present.
func awaitTick(t *testing.T) {
	t.Helper()
	began := time.Now()
	require.Eventually(t, func() bool {
		var now unix.Timespec
		return unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &now) == nil && now.Nano() > began.UnixNano()
	}, time.Minute, time.Millisecond)
}

func viewOf(t *testing.T, dir string) fixture {
	t.Helper()
	v := New(dir)
	v.granularity = 0
	at, err := v.Mount(t.TempDir())
	require.NoError(t, err)
	t.Cleanup(v.Close)
	return fixture{v, t, at}
}

func (f fixture) pass(c Choice, isLast bool) {
	f.t.Helper()
	require.NoError(f.t, f.Scan(f.t.Context(), isLast))
	require.NoError(f.t, f.Copy(f.t.Context(), c, isLast))
	awaitTick(f.t)
	if isLast {
		f.Show()
	}
}

func (f fixture) freeze(c Choice) fixture {
	f.t.Helper()
	f.pass(c, false)
	f.pass(c, true)
	return f
}

func (f fixture) copied() (names []string) {
	f.top.walk(func(n *node) bool {
		if n.copy != nil {
			names = append(names, n.path())
		}
		return true
	})
	return names
}

func all() Choice { return Choice{Budget: 1 << 40, Limit: 1 << 40} }

func TestAViewIsLikeItsDirectory(t *testing.T) {
	dir := tree(t, `mkdir -p a/b empty many; head -c 700001 /dev/urandom >a/large; ln a/large a/b/link; ln -s ../nowhere a/symlink
		: >nothing; echo x >"$(printf 'odd\377 name')"; truncate -s 9M sparse; echo end >>sparse; mkfifo fifo; mknod device c 300 70000
		chown 12:34 a/large; chmod 4750 a/large; touch -d 1960-01-01 nothing; cd many; seq 3000 | xargs touch`)
	acl := append32(nil, 2, 1|6<<16, ^uint32(0), 2|4<<16, 77, 4|4<<16, ^uint32(0), 16|4<<16, ^uint32(0), 32, ^uint32(0))
	for name, value := range map[string][]byte{"user.a": []byte("value"), "trusted.b": {}, "system.posix_acl_access": acl} {
		require.NoError(t, unix.Setxattr(dir+"/sparse", name, value, 0))
	}
	awaitTick(t)
	const describe = `find . -printf '%p %y %m %U %G %s %n %T@ %C@ %l\n' | sort; stat -c %t:%T device
		tar -c --sort=name --xattrs --xattrs-include='*' --pax-option=delete=atime,exthdr.name=x . | cksum`
	want := sh(t, dir, describe)
	for _, c := range []Choice{{}, all()} {
		f := viewOf(t, dir).freeze(c)
		require.Equal(t, want, sh(t, f.at, describe))
		require.Empty(t, f.Lost().Example)
		require.NotEqual(t, sh(t, dir, "stat -c %i sparse"), sh(t, f.at, "stat -c %i sparse"), "restic must not trust a live backup")
		require.Less(t, len(sh(t, f.store, "du -sk --exclude=view . | cut -f1")), 4, "a hole takes no space, and hard links have one copy")
		files, links := f.Count()
		require.Equal(t, []int{3005, 1}, []int{files, links})
		_, err := try(f.at, "touch new")
		require.Error(t, err)
	}
}

func TestAFileThatChangesAfterThePauseIsOldOrLost(t *testing.T) {
	for _, change := range []string{
		"echo more >>d/f", "touch -r d/f time; printf new 1<>d/f; touch -r time d/f", ": >d/f", "rm d/f", "mv d/f d/g; echo new >d/f",
		"mv d e", "mv d e; ln -s e d", "rm d/f; mkfifo d/f", "rm d/f; ln -s ../other d/f",
	} {
		dir := tree(t, "mkdir d; echo old >d/f; echo other >other")
		inPlace, copied := viewOf(t, dir).freeze(Choice{}), viewOf(t, dir).freeze(all())
		sh(t, dir, change)
		require.Equal(t, "old", sh(t, copied.at, "cat d/f"), change)
		out, _ := try(inPlace.at, "LC_ALL=C cat other d/f")
		require.Equal(t, "other\ncat: d/f: Input/output error", out, change)
		require.Equal(t, "d/f", inPlace.Lost().Example)
	}
}

func TestWhatChangesBetweenThePassesIsCopied(t *testing.T) {
	dir := tree(t, "for f in cold grown gone hot; do echo $f >$f; done; head -c 300000 /dev/urandom >shrunk")
	f := viewOf(t, dir)
	f.pass(Choice{Budget: 310_000, Limit: 310_000}, false)
	sh(t, dir, "echo more >>grown; rm gone; echo new >new; echo less >shrunk")
	f.pass(Choice{}, true)
	sh(t, dir, "rm grown new shrunk")
	require.Equal(t, "cold grown more hot new less", sh(t, f.at, "cat * | xargs"))
}

func TestThePauseRefusesALargeFileThatHasNoCopyYet(t *testing.T) {
	dir := tree(t, "head -c 300000 /dev/urandom >large")
	cold, hot := viewOf(t, dir), viewOf(t, dir)
	cold.pass(Choice{}, false)
	hot.pass(all(), false)
	sh(t, dir, "echo >>large")
	hot.pass(Choice{Last: 200_000}, true)
	require.NoError(t, cold.Scan(t.Context(), true))
	require.ErrorIs(t, cold.Copy(t.Context(), Choice{Last: 200_000}, true), ErrUnprepared)
}

func TestTheChoiceOfCopies(t *testing.T) {
	dir := tree(t, "for f in lost old; do echo $f >$f; done")
	earlier := viewOf(t, dir).freeze(Choice{})
	sh(t, dir, "chmod 600 lost")
	_, err := try(earlier.at, "cat lost")
	require.Error(t, err)
	since := time.Now()
	for _, script := range []string{"echo >database; touch -d '1 hour' database", "echo >second", "echo >third"} {
		awaitTick(t)
		sh(t, dir, script)
	}
	awaitTick(t)
	block := earlier.find("old").usage
	for want, c := range map[string]Choice{
		"":                      {Since: since},
		"database":              {Since: since, Limit: 9 * block},
		"database third":        {Since: since, Limit: 9 * block, Budget: 2 * block},
		"database second third": {Since: since, Limit: 9 * block, Budget: 9 * block},
		"database lost":         {Since: since, Limit: 9 * block, Lost: []Lost{earlier.Lost()}},
	} {
		require.Equal(t, want, strings.Join(viewOf(t, dir).freeze(c).copied(), " "))
	}
}

func TestAWriteThroughMmapIsNeverMissed(t *testing.T) {
	dir := tree(t, "printf 0 >mapped")
	file, err := os.OpenFile(dir+"/mapped", os.O_RDWR, 0)
	require.NoError(t, err)
	memory, err := unix.Mmap(int(file.Fd()), 0, 1, unix.PROT_WRITE, unix.MAP_SHARED)
	require.NoError(t, err)
	require.NoError(t, file.Close())
	defer func() { require.NoError(t, unix.Munmap(memory)) }()

	memory[0] = '1' // its page is dirty from now on
	awaitTick(t)
	idle := viewOf(t, dir).freeze(Choice{})
	require.Empty(t, idle.copied())
	memory[0] = '2'
	_, err = try(idle.at, "cat mapped")
	require.Error(t, err)

	busy := viewOf(t, dir)
	busy.pass(all(), false)
	memory[0] = '3'
	busy.pass(all(), true)
	changed := sh(t, dir, "stat -c %z mapped")
	memory[0] = '4'
	require.Equal(t, "3", sh(t, busy.at, "cat mapped"))
	require.NotEqual(t, changed, sh(t, busy.at, "stat -c %z mapped"), "or restic would take the next view's file for the same")
}

func TestNewFilesAreLeftToSettle(t *testing.T) {
	f := viewOf(t, tree(t, "echo >new"))
	f.granularity = filechange.Granularity
	require.NoError(t, f.Scan(t.Context(), false))
	require.NoError(t, f.Settle(t.Context(), 0))
	require.NoError(t, f.Copy(t.Context(), Choice{}, false))
	require.Empty(t, f.copied())
}

func TestKeptFilesStayAsTheyWereCopied(t *testing.T) {
	dir := tree(t, "mkdir base; echo table >base/1; echo gone >base/2; echo log >log; echo pid >pid")
	f := viewOf(t, dir)
	f.LeaveOut(func(name string, _ bool) bool { return name == "pid" })
	require.NoError(t, f.Scan(t.Context(), false))
	sh(t, dir, "echo t >base/1; rm base/2")
	require.NoError(t, f.Copy(t.Context(), all(), false))
	f.Keep(func(name string, _ bool) bool { return name == "base" })
	sh(t, dir, "mv base/1 moved; echo other >moved; echo new >base/3; echo more >>log")
	require.NoError(t, f.Scan(t.Context(), true))
	require.NoError(t, f.Copy(t.Context(), all(), true))
	require.NoError(t, f.Put(".", "label", []byte("label\n")))
	f.Show()
	require.Equal(t, "base/1:t label:label log:log log:more moved:other", sh(t, f.at, "grep -r . * | xargs"))
}

func TestAMountCanBeRemovedAfterItsServerHasDied(t *testing.T) {
	f := viewOf(t, tree(t, "echo >file")).freeze(all())
	f.server.close()
	_, err := try(f.at, "cat file")
	require.Error(t, err)
	require.Error(t, os.Remove(filepath.Dir(f.at)))
	for range 2 {
		require.NoError(t, Unmount(f.store))
	}
	require.NoError(t, os.RemoveAll(f.store))
}

func TestAPathThroughTheRootLinkEndsWithTheServer(t *testing.T) {
	dir := tree(t, "echo content >f")
	f := viewOf(t, dir).freeze(Choice{})
	read := "cat " + f.store + "/" + mountName + "/" + RootLink + dir + "/f"
	require.Equal(t, "content", sh(t, "/", read))
	f.server.close()
	_, err := try("/", read)
	require.Error(t, err)
}

func TestCopiesOfSmallFilesAreBoundedByTheirNumber(t *testing.T) {
	f := viewOf(t, tree(t, "for n in 1 2 3 4 5 6 7 8; do echo $n >$n; : >empty$n; done"))
	f.pass(Choice{Budget: 1 << 30, Limit: 1 << 30, Files: 3}, false)
	copies, err := filepath.Glob(f.store + "/[0-9]*")
	require.NoError(t, err)
	require.Len(t, copies, 3)
}

func TestOnlyAFileWithALinkOutsideIsMarked(t *testing.T) {
	dir := tree(t, "mkdir a b; touch a/film a/inner a/plain; ln a/film b/film; ln a/inner a/again")
	marks := func(name string) map[string]string {
		f, all := viewOf(t, dir+"/"+name), map[string]string{}
		f.pass(Choice{}, false)
		f.pass(Choice{}, true)
		for _, e := range f.Entries() {
			for _, x := range e.Xattrs {
				if string(x.Name) == LinkAttribute {
					all[e.Name] = string(x.Value)
				}
			}
		}
		return all
	}
	inA := marks("a")
	require.Len(t, inA, 1)
	require.Equal(t, inA, marks("b"))
}
