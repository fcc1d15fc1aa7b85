//go:build full

package application

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

var backupMB = flag.Int("backup.mb", 10, "megabytes of the dump, and of the files, that TestBackupCosts saves")

const costedProject = `
x-corebox: {settle: 0s}
services:
  db:
    image: postgres:17
    environment: {POSTGRES_PASSWORD: of-postgres}
    ports: ["5432:5432"]
    x-corebox: {backup: {trial: off}}
  files:
    image: registry.test/site:1
    command: [sh, -c, "for i in $$(seq 100000); do head -c 10000 /dev/urandom >/files/new$$i; sleep 0.1; done"]
    volumes: [files:/files]
    x-corebox: {backup: {trial: off}}
volumes: {files: }
`

// fillOrders makes rows that have 500 bytes in a dump. A quarter of each is a hash in hexadecimal.
const fillOrders = `CREATE UNLOGGED TABLE orders AS
	SELECT id, encode(sha512(int8send(id)), 'hex') AS hash, repeat('some text ', 36) AS note FROM generate_series(1, %d) AS id;
	VACUUM FREEZE orders; CHECKPOINT;`

// TestBackupCosts is a benchmark, and judges no figure. Each backup goes to a repository that exists, and lacks its data.
func TestBackupCosts(t *testing.T) {
	o := newPlainOperator(t, 1)
	n, dir := o.Nodes[0], o.Dir+"/shop"
	o.pushRestic()
	o.pushPostgresVersion(17)
	o.push("registry.test/site:1", o.layer(nil), v1.Config{StopSignal: "SIGKILL"})
	o.startS3()
	o.Write(dir+"/compose.yaml", costedProject)
	o.appctl(dir, "deploy")
	n.Await("", "docker exec shop-db-1 pg_isready -h 127.0.0.1")
	o.setBackups()

	// plain runs a script beside the node, with the same builds of Postgres and restic.
	path := o.conda("postgresql=17.10+pgvector") + "/bin:" + o.conda("restic=0.18.1") + "/bin:" + os.Getenv("PATH")
	plain := func(script string) {
		cmd := exec.Command("bash", "-ec", "set -o pipefail; "+script)
		cmd.Env = []string{
			"PATH=" + path, "HOME=" + o.Dir, "PGHOST=" + n.Address, "PGUSER=postgres", "PGPASSWORD=of-postgres",
			"RESTIC_REPOSITORY=" + s3Bucket + "/plain", "RESTIC_PASSWORD=of-restic", "AWS_ACCESS_KEY_ID=" + s3User, "AWS_SECRET_ACCESS_KEY=" + s3Secret,
		}
		output, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", output)
		t.Logf("%s", output)
	}
	plain("restic init -q; psql <<END\n" + fmt.Sprintf(fillOrders, *backupMB*2000) + "\nEND\nsync")
	peer := measure(o.Lab, n, func() { plain("pg_dumpall | restic backup --stdin") })
	plain("sync")
	dump := measure(o.Lab, n, func() { o.appctl(dir, "backup", "db") })

	volume := n.Dir + "/var/lib/docker/volumes/shop_files/_data"
	plain(fmt.Sprintf("head -c %dMB /dev/urandom | split -a 5 -b 100kB - %s/old; sync", *backupMB, volume))
	files := measure(o.Lab, n, func() { o.appctl(dir, "backup", "files") }) // which prints the pause

	t.Logf("pg_dumpall | restic backup: %v", peer.took)
	t.Logf("appctl backup db: %.2f times that (target: at most 1.3); %v", dump.took.Seconds()/peer.took.Seconds(), dump)
	t.Logf("appctl backup files: %v", files)
}

// A cost is that of some work on a node.
type cost struct {
	took   time.Duration
	disk   int            // the most that the node's files have grown, in MiB
	memory map[string]int // the most anonymous memory of each program and of "all", in KiB
}

func (c cost) String() string {
	text := fmt.Sprintf("%v, %d MiB of extra disk, and MiB of memory:", c.took, c.disk)
	for _, name := range slices.Sorted(maps.Keys(c.memory)) {
		text += fmt.Sprintf(" %s %d,", name, c.memory[name]>>10)
	}
	return strings.TrimSuffix(text, ",")
}

// measure samples the memory five times a second, and the disk once.
func measure(l *lab.Lab, n *lab.Node, work func()) cost {
	c := cost{memory: map[string]int{}}
	diskBefore := diskOf(n)
	cgroup := regexp.MustCompile(`testbed-\w+`).FindString(l.Read(fmt.Sprintf("/proc/%d/cgroup", n.Pid())))
	ctx, cancel := context.WithCancel(l.T.Context())
	defer cancel()
	var samplers sync.WaitGroup
	every := func(interval time.Duration, sample func()) {
		samplers.Go(func() {
			for ticks := time.Tick(interval); ctx.Err() == nil; <-ticks {
				sample()
			}
		})
	}
	every(time.Second, func() { c.disk = max(c.disk, diskOf(n)-diskBefore) })
	every(200*time.Millisecond, func() {
		for name, size := range memoryIn(cgroup) {
			c.memory[name] = max(c.memory[name], size)
		}
	})
	began := time.Now()
	work()
	c.took = time.Since(began).Round(10 * time.Millisecond)
	cancel()
	samplers.Wait()
	return c
}

// diskOf returns the size of a node's /var, in MiB.
func diskOf(n *lab.Node) int {
	output, _ := exec.Command("du", "-sm", n.Dir+"/var").Output() // files come and go
	size, _, _ := strings.Cut(string(output), "\t")
	mebibytes, _ := strconv.Atoi(size) // the next sample may work
	return mebibytes
}

var anonymousMemory = regexp.MustCompile(`(?s)Name:\t(\S+).*RssAnon:\s+(\d+) kB`)

// memoryIn adds up the processes below a cgroup by their names, and under "all". It returns KiB.
func memoryIn(cgroup string) map[string]int {
	sizes := map[string]int{}
	processes, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, process := range processes {
		cgroups, _ := os.ReadFile(process + "/cgroup") // it may have exited
		if !strings.Contains(string(cgroups), cgroup) {
			continue
		}
		status, _ := os.ReadFile(process + "/status") // likewise
		if found := anonymousMemory.FindStringSubmatch(string(status)); found != nil {
			size, _ := strconv.Atoi(found[2]) // it has only digits
			sizes[found[1]] += size
			sizes["all"] += size
		}
	}
	return sizes
}
