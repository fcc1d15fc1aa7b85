package inventory

import (
	"cmp"
	"context"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/containerfs"
	"github.com/corebox-os/corebox/pkg/app/backup/dbfile"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file guesses which of the files that a container has written outside its mounts are data. As data count databases,
// the files in a directory whose name says so, and any other directory that has become large.

const (
	// quickWalk bounds the look at one container for a status, and thoroughWalk the look at a container that goes.
	quickWalk    = time.Second
	thoroughWalk = 5 * time.Second
	// minBulk is the least that counts in a directory whose name says nothing.
	minBulk = 1 << 20
	// maxUnmounted is how many paths of one container are named.
	maxUnmounted = 8
	sqliteMagic  = "SQLite format 3\x00"
)

// The words by which paths are judged, separated by spaces.
const (
	dataDirs = "attachments backup backups data database databases db documents files media storage upload uploads userdata"
	// scratchDirs count at any depth, also with a dot before them. Any name that begins or ends with "cache" counts too.
	scratchDirs = "__pycache__ cargo compiled framework gradle log logs m2 next node_modules npm nssdb nuxt run sessions site-packages " +
		"temp tmp vendor venv yarn"
	// mixedDirs count at any depth too. They mostly have generated files, so only an SQLite database counts there, as in /etc.
	mixedDirs    = "build dist"
	softwareDirs = "/bin /lib /lib64 /sbin /usr/bin /usr/include /usr/lib /usr/libexec /usr/local/bin /usr/local/etc /usr/local/lib /usr/sbin " +
		"/usr/share/fonts /usr/share/doc /usr/share/locale /usr/share/man /usr/share/mime /var/backups /var/lock /var/spool/cron " +
		"/var/lib/apk /var/lib/apt /var/lib/dbus /var/lib/dnf /var/lib/dpkg /var/lib/logrotate /var/lib/nginx /var/lib/pam /var/lib/php " +
		"/var/lib/rpm /var/lib/sudo /var/lib/systemd /var/lib/ucf " +
		"/var/lib/apache2 /var/lib/clamav /var/lib/haproxy /var/lib/postfix /var/lib/unbound /var/lib/varnish"
	// scratchFiles are what Caddy writes to its directory for data at each start.
	scratchFiles = "instance.uuid last_clean.json"
	scratchTypes = ".cache .lck .lock .log .out .pid .pyc .so .sock .temp .tmp"
	// schemas are what Rails writes anew after each migration. Those of further databases have a prefix.
	schemas       = "schema.rb structure.sql schema_cache.yml"
	databaseTypes = ".aof .bolt .db .db3 .duckdb .fdb .mdb .rdb .sqlite .sqlite3"
	// serverFiles mark the data directories of Postgres, MySQL and MongoDB.
	serverFiles = "PG_VERSION ibdata1 WiredTiger"
)

func isOneOf(words, word string) bool { return slices.Contains(strings.Fields(words), word) }

// An unmounted is a file or a directory in a container's own layer.
type unmounted struct {
	path      string
	bytes     uint64
	isCertain bool // it counts whatever its size
}

// findUnmounted returns the largest data first. It takes the container's mounts, and the paths that do not count.
func findUnmounted(ctx context.Context, limit time.Duration, files containerfs.FS, mounts []spec.MountedPlace, ignored ...string) (found []unmounted, isPartial bool) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	targets := lists.Map(mounts, func(m spec.MountedPlace) string { return files.Resolve(m.Target) })
	byPath := map[string]unmounted{}
	walkData(ctx, files, targets, ignored, func(name string, info fs.FileInfo) {
		one := unmounted{path: dataDirOf(name), isCertain: true}
		if one.path == "" && (isBesideMount(name, targets) || isDatabase(files, name)) {
			one.path = name
		}
		if one.path == "" {
			one = unmounted{path: bulkOf(name)}
		}
		one.bytes = byPath[one.path].bytes + uint64(info.Size())
		byPath[one.path] = one
	})
	isPartial = ctx.Err() != nil
	found = slices.DeleteFunc(slices.Collect(maps.Values(byPath)), func(u unmounted) bool { return !u.isCertain && u.bytes < minBulk })
	slices.SortFunc(found, func(a, b unmounted) int { return cmp.Or(cmp.Compare(b.bytes, a.bytes), cmp.Compare(a.path, b.path)) })
	return summarize(found), isPartial
}

// walkData visits the files that may be data in a container's own layer, and in the mounts at the targets in also.
func walkData(ctx context.Context, files containerfs.FS, targets, ignored []string, visit func(string, fs.FileInfo), also ...string) {
	ignored = lists.Map(ignored, files.Resolve)
	enters := func(dir string) bool { return mayHaveData(dir) && !isBelowAny(ignored, dir) }
	files.Walk(ctx, enters, func(name string, info fs.FileInfo) {
		isGenerated := isInMixedDir(name) && !isSQLite(files, name)
		if mayBeData(name, info, targets) && !isGenerated && !isBelowAny(ignored, name) {
			visit(name, info)
		}
	}, lists.Filter(also, enters)...)
}

func isInMixedDir(name string) bool {
	isMixed := func(dir string) bool { return isOneOf(mixedDirs, dir) }
	return spec.IsBelow("/etc", name) || slices.ContainsFunc(strings.Split(path.Dir(name), "/"), isMixed)
}

func isBelowAny(dirs []string, name string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return spec.IsBelow(dir, name) })
}

// summarize joins the smallest items into one item for the root directory.
func summarize(all []unmounted) []unmounted {
	if len(all) <= maxUnmounted {
		return all
	}
	rest := unmounted{path: "/"}
	for _, u := range all[maxUnmounted-1:] {
		rest.bytes, rest.isCertain = rest.bytes+u.bytes, rest.isCertain || u.isCertain
	}
	return append(all[:maxUnmounted-1], rest)
}

func isCache(name string) bool {
	return strings.HasPrefix(name, "cache") || strings.HasSuffix(name, "cache")
}

func mayHaveData(dir string) bool {
	name := strings.ToLower(strings.TrimPrefix(path.Base(dir), "."))
	return !project.IsScratchPath(dir) && !isOneOf(softwareDirs, dir) && !isOneOf(scratchDirs, name) && !isCache(name)
}

// mayBeData leaves out logs and caches, and SQLite's journals, which go with their database.
func mayBeData(name string, info fs.FileInfo, targets []string) bool {
	base := strings.ToLower(strings.TrimPrefix(path.Base(name), "."))
	stem, _, _ := strings.Cut(base, ".")
	isScratch := isOneOf(scratchTypes, path.Ext(base)) || strings.Contains(base, ".log.") || strings.HasSuffix(base, "-lock") || isCache(stem)
	isSchema := slices.ContainsFunc(strings.Fields(schemas), func(schema string) bool { return strings.HasSuffix("_"+base, "_"+schema) })
	database := name[:max(0, strings.LastIndex(name, "-"))]
	isJournal := slices.Contains(dbfile.Companions(database), name) && (slices.Contains(targets, database) || isOneOf(databaseTypes, path.Ext(database)))
	return info.Size() > 0 && !isScratch && !isOneOf(scratchFiles, base) && !isSchema && !isJournal
}

// dataDirOf returns the outermost directory above a file whose name says that it is for data, or "".
func dataDirOf(name string) (found string) {
	for dir := path.Dir(name); dir != "/"; dir = path.Dir(dir) {
		isOfServer := path.Dir(dir) == "/var/lib"
		if isOfServer || isOneOf(dataDirs, strings.ToLower(strings.TrimPrefix(path.Base(dir), "."))) {
			found = dir
		}
	}
	return found
}

// isBesideMount recognises the journal of a database that package dbfile does not know, such as DuckDB's NAME.wal.
func isBesideMount(name string, targets []string) bool {
	return slices.ContainsFunc(targets, func(target string) bool {
		suffix, isLonger := strings.CutPrefix(name, target)
		return isLonger && isOneOf("wal journal", strings.TrimLeft(suffix, ".-_"))
	})
}

func isDatabase(files containerfs.FS, name string) bool {
	return isOneOf(databaseTypes, path.Ext(name)) || isOneOf(serverFiles, path.Base(name)) || isSQLite(files, name)
}

func isSQLite(files containerfs.FS, name string) bool {
	file, err := files.Open(name)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }() // it was only read
	header := make([]byte, len(sqliteMagic))
	_, err = io.ReadFull(file, header)
	return err == nil && string(header) == sqliteMagic
}

// bulkOf returns the path under which a file is counted with its neighbours.
func bulkOf(name string) string {
	const depth = 3
	elements := strings.Split(path.Dir(name), "/")
	if path.Dir(name) == "/" {
		return name
	}
	return strings.Join(elements[:min(len(elements), 1+depth)], "/")
}
