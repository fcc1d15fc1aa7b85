//go:build full

package application

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// This file is the benchmark of backups and restores. It prints ratios, and judges no figure.

var (
	backupMB    = flag.Int("backup.mb", 10, "megabytes of the files, or of the dump, that the benchmarks of backups save")
	backupFiles = flag.Int("backup.files", 100, "number of files that TestBackupCostsOfFiles saves")
)

const costedSite = `
x-corebox: {settle: 0s}
services:
  web:
    image: registry.test/site:1
    command: [sh, -c, "while sleep 0.1; do echo a visit >>/files/log; done & exec httpd -f -h /files"]
    ports: ["8080:80"]
    volumes: [files:/files]
    x-corebox: {backup: {trial: off}}
volumes: {files: }
`

const costedDatabase = `
x-corebox: {settle: 0s}
services:
  db:
    image: postgres:17
    environment: {POSTGRES_PASSWORD: of-postgres}
    ports: ["5432:5432"]
    x-corebox: {backup: {trial: off}}
`

// fillOrders makes rows that have 500 bytes in a dump. A quarter of each is a hash in hexadecimal.
const fillOrders = `CREATE TABLE orders AS
	SELECT id, id %% 9973 AS customer, encode(sha512(int8send(id)), 'hex') AS hash, repeat('some text ', 36) AS note FROM generate_series(1, %d) AS id;
	ALTER TABLE orders ADD PRIMARY KEY (id); CREATE INDEX ON orders (customer);
	VACUUM FREEZE orders; CHECKPOINT;`

// A race has one application on one node. Its peer is plain restic on the host, with another repository in the same bucket.
type race struct {
	*operator
	n         *lab.Node
	dir, path string
}

func newRace(t *testing.T) *race {
	o := newPlainOperator(t, 1)
	r := &race{operator: o, n: o.Nodes[0], dir: o.Dir + "/shop", path: o.conda("restic=0.20.0") + "/bin:" + os.Getenv("PATH")}
	r.pushRestic()
	r.startS3()
	r.plain("restic init -q")
	r.schedule(rarely)
	return r
}

func (r *race) schedule(times string) {
	r.appctl(r.Dir, append([]string{"backups", s3Bucket, "--schedule", times, "--no-backup"}, r.destinationOptions()...)...)
}

// plain runs a script on the host, with the node's builds of restic and Postgres.
func (r *race) plain(script string) string {
	cmd := exec.CommandContext(r.T.Context(), "bash", "-ec", "set -o pipefail; "+script)
	cmd.Env = []string{
		"PATH=" + r.path, "HOME=" + r.Dir, "PGHOST=" + r.n.Address, "PGUSER=postgres", "PGPASSWORD=of-postgres",
		"RESTIC_REPOSITORY=" + s3Bucket + "/plain", "RESTIC_PASSWORD=of-restic", "AWS_ACCESS_KEY_ID=" + s3User, "AWS_SECRET_ACCESS_KEY=" + s3Secret,
	}
	output, err := cmd.CombinedOutput()
	require.NoError(r.T, err, "%s", output)
	return strings.TrimSpace(string(output))
}

// timePlain has the meter running too, so that both sides bear its load.
func (r *race) timePlain(script string) time.Duration {
	return measure(r.Lab, r.n, func(*meter) { r.plain(script) }).took
}

func (r *race) backUp() cost {
	return measure(r.Lab, r.n, func(*meter) { r.appctl(r.dir, "backup") })
}

// report prints a line of the result.
func (r *race) report(parts ...string) { r.T.Log("RESULT " + strings.Join(parts, "; ")) }

func ratio(ours, peer time.Duration, name string, target float64) string {
	return fmt.Sprintf("%.2f times the %v of %s (target: at most %v)", ours.Seconds()/peer.Seconds(), peer, name, target)
}

// A library is a site with files that do not compress.
type library struct {
	*race
	volume  string // on the host
	changes int
}

const libraryVolume = "/var/lib/docker/volumes/shop_files/_data"

func newLibrary(t *testing.T) *library {
	require.GreaterOrEqual(t, *backupFiles, 100, "a hundredth of the files has to change")
	r := newRace(t)
	r.push("registry.test/site:1", r.layer(nil), v1.Config{StopSignal: "SIGKILL"})
	r.Write(r.dir+"/compose.yaml", costedSite)
	r.appctl(r.dir, "deploy")
	l := &library{race: r, volume: r.n.Dir + libraryVolume}
	l.Write(l.volume+"/page", "saved")
	l.write(0, 1)
	return l
}

// write gives new content to some files, from the first with a step. A directory has 500 files.
func (l *library) write(first, step int) {
	content := make([]byte, *backupMB*1e6 / *backupFiles)
	for i := first; i < *backupFiles; i += step {
		name := fmt.Sprintf("%s/%d/%d", l.volume, i/500, i)
		_, _ = rand.Read(content) // it never fails
		l.Check(os.MkdirAll(filepath.Dir(name), 0o755))
		l.Check(os.WriteFile(name, content, 0o644))
	}
}

// change rewrites another hundredth of the files each time.
func (l *library) change() {
	l.write(l.changes%100, 100)
	l.changes++
}

// answered returns when the site first has the saved page, or when ctx ends.
func (l *library) answered(ctx context.Context) {
	client := &http.Client{Timeout: 200 * time.Millisecond, Transport: &http.Transport{DisableKeepAlives: true}}
	for ticks := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-ticks {
		if page, _ := get(client, "http://"+l.n.Address+":8080/page"); page == "saved" { // it may be down
			return
		}
	}
}

// untilAnswer returns the time from the beginning of some work to the site's first response with the saved page.
func (l *library) untilAnswer(work func()) time.Duration {
	ctx, cancel := context.WithCancel(l.T.Context())
	defer cancel()
	began, took := time.Now(), make(chan time.Duration, 1)
	go func() {
		l.answered(ctx)
		took <- since(began)
	}()
	work()
	defer time.AfterFunc(time.Minute, cancel).Stop()
	result := <-took
	require.NoError(l.T, ctx.Err(), "the site does not have the saved page")
	return result
}

func (l *library) compareBackups() {
	for range *rounds + 1 {
		l.change()
		peer, ours := l.timePlain("restic backup "+l.volume), l.backUp()
		share := fmt.Sprintf("extra disk of %.3f of the data (target: at most 0.1)", float64(ours.disk)/1e6/float64(*backupMB))
		l.report(fmt.Sprintf("backup %d, after 1%% has changed", l.changes+1), ratio(ours.took, peer, "restic backup", 3), share, ours.String())
	}
}

// timePlainRestore returns the time of restic restore, and of a start of the site until it answers.
func (l *library) timePlainRestore() time.Duration {
	target := l.Dir + "/restored"
	download := l.timePlain("restic restore latest --target " + target)
	flush := time.Now()
	l.plain("sync")
	l.report(fmt.Sprint("restic restore leaves a sync of ", since(flush), ", which its time lacks"))
	l.plain("rm -r " + target)
	l.n.Run("docker stop shop-web-1")
	return download + l.untilAnswer(func() { l.n.Run("docker start shop-web-1") })
}

func (l *library) compareRestores() {
	peer := l.timePlainRestore()
	l.Write(l.volume+"/page", "lost")
	l.plain("rm -r " + l.volume + "/[0-9]*") // a restore would keep them
	var answer time.Duration
	ours := measure(l.Lab, l.n, func(*meter) { answer = l.untilAnswer(func() { l.appctl(l.dir, "restore", "--yes") }) })
	require.Equal(l.T, strconv.Itoa(*backupFiles), l.plain("find "+l.volume+"/[0-9]* -type f | wc -l"))
	l.report(fmt.Sprint("a restore, until the site answers after ", answer), ratio(answer, peer, "restic restore and a start", 1.3), ours.String())
}

// compareScheduled takes at least two runs, because the first may do the work of a whole day.
func (l *library) compareScheduled() {
	l.schedule("* * * * *")
	for run := range *rounds + 1 {
		l.n.Await("=inactive", "systemctl show --property ActiveState backup-shop._all.service")
		l.change()
		ours := measure(l.Lab, l.n, func(m *meter) {
			l.Await("a scheduled backup has run", func() error {
				if !m.hasUnitEnded.Load() {
					return errors.New("its unit has not ended")
				}
				return nil
			})
		})
		peer := l.timePlain("restic backup " + l.volume)
		starts := fmt.Sprintf("%d starts of restic (target: at most 3) %v", len(ours.starts), ours.starts)
		l.report(fmt.Sprint("scheduled backup ", run+1, ", in ", ours.scheduled), ratio(ours.scheduled, peer, "restic backup", 2.5), starts)
	}
	require.Contains(l.T, l.appctl(l.dir, "snapshots"), "by=schedule")
}

func TestBackupCostsOfFiles(t *testing.T) {
	l := newLibrary(t)
	peer, ours := l.timePlain("restic backup "+l.volume), l.backUp()
	l.report("the first backup", fmt.Sprintf("%.2f times the %v of restic backup", ours.took.Seconds()/peer.Seconds(), peer), ours.String())

	l.Step("backups", l.compareBackups)
	l.Step("schedule", l.compareScheduled)
	l.Step("restore", func() {
		l.schedule(rarely)
		l.compareRestores()
	})
}

func TestBackupCostsOfPostgres(t *testing.T) {
	r, rows := newRace(t), *backupMB*2000
	r.path = r.conda("postgresql=17.10+pgvector") + "/bin:" + r.path
	r.pushPostgresVersion(17)
	r.Write(r.dir+"/compose.yaml", costedDatabase)
	r.appctl(r.dir, "deploy")
	const isReady = "docker exec shop-db-1 pg_isready -h 127.0.0.1"
	r.n.Await("", isReady)
	r.appctl(r.dir, "backup") // which creates the repository, as the peer's exists too
	r.plain("psql -v ON_ERROR_STOP=1 <<END\n" + fmt.Sprintf(fillOrders, rows) + "\nEND")
	peer, ours := r.timePlain("pg_dumpall | restic backup --stdin"), r.backUp()
	r.report("a backup of Postgres", ratio(ours.took, peer, "pg_dumpall | restic backup", 1.3), ours.String())

	const drop, last = "psql -c 'DROP TABLE orders' -c CHECKPOINT", "psql -Atc 'SELECT max(id) FROM orders'"
	r.plain(drop)
	peer = r.timePlain("restic dump latest /stdin | psql") // which complains that the role postgres exists
	require.Equal(t, strconv.Itoa(rows), r.plain(last))
	r.plain(drop)
	ours = measure(r.Lab, r.n, func(*meter) {
		require.Contains(t, r.appctl(r.dir, "restore", "--yes"), "from its files")
		r.n.Await("", isReady)
	})
	require.Equal(t, strconv.Itoa(rows), r.plain(last))
	r.report("a restore of Postgres from its files", ratio(ours.took, peer, "restic dump | psql", 0.6), ours.String())
}
