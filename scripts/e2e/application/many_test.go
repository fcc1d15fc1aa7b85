//go:build full

package application

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

var applicationCount = flag.Int("applications", 3, "number of applications in TestManyApplications")

const smallSite = `x-corebox: {settle: 0s}
services:
  web:
    image: registry.test/site:1
    command: [httpd, -f, -p, "80"]
    restart: unless-stopped
    ports: ["%d:80"]
    volumes: [files:/files]
    x-corebox: {backup: {trial: off}}
  worker: {image: "registry.test/site:1", command: [sleep, "9999999"], restart: unless-stopped}
volumes: {files: }
`

// TestManyApplications is the benchmark of a node whose applications are idle, and then all have their backups due.
func TestManyApplications(t *testing.T) {
	o := newPlainOperator(t, 1)
	n := o.Nodes[0]
	o.pushRestic()
	o.push("registry.test/site:1", o.layer(nil), v1.Config{StopSignal: "SIGKILL"})
	for i := range *applicationCount {
		dir := fmt.Sprintf("%s/site%d", o.Dir, i)
		o.Write(dir+"/compose.yaml", fmt.Sprintf(smallSite, 8000+i))
		o.appctl(dir, "deploy")
	}
	o.Write(o.Dir+"/password", "of-the-whole-cluster\n")
	n.Run("mkdir /var/snapshots")
	schedule := func(times string) {
		o.appctl(o.Dir, "backups", "/var/snapshots", "--password-file", "password", "--no-backup", "--schedule", times)
	}
	schedule(rarely)
	if *idleSample > 0 {
		logCPUTime(o.Lab, n)
	}

	schedule("* * * * *")
	var peak, peakKiB int
	o.Await("each application has a snapshot", func() error {
		for until := time.Now().Add(3 * time.Second); time.Now().Before(until); time.Sleep(200 * time.Millisecond) {
			count, kib := scheduledBackups(pidsOf(o.Lab, n))
			peak, peakKiB = max(peak, count), max(peakKiB, kib)
		}
		for i := range *applicationCount {
			if found, _ := filepath.Glob(fmt.Sprintf("%s/var/snapshots/site%d/snapshots/*", n.Dir, i)); len(found) == 0 { // the pattern is valid
				return fmt.Errorf("site%d has none", i)
			}
		}
		return nil
	})
	t.Logf("RESULT the backups of %d applications had at most %d helper processes, with %d MiB of anonymous memory", *applicationCount, peak, peakKiB>>10)
	require.Positive(t, peak)
	require.LessOrEqual(t, peak, 2, "one may be exiting while the next starts")
}

// scheduledBackups counts the helper processes that noded has started, and their anonymous memory.
func scheduledBackups(pids []string) (count, kib int) {
	for _, pid := range pids {
		command, _ := os.ReadFile("/proc/" + pid + "/cmdline") // it may have exited
		if !strings.HasPrefix(string(command), "/usr/bin/box\x00group\x00compose\x00"+project.InheritedVerb) {
			continue
		}
		status, _ := os.ReadFile("/proc/" + pid + "/status")
		_, rest, _ := strings.Cut(string(status), "RssAnon:")
		var own int
		_, _ = fmt.Sscan(rest, &own) // 0 if it has exited
		count, kib = count+1, kib+own
	}
	return count, kib
}
