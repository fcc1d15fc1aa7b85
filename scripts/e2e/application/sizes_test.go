//go:build full

package application

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// cpuTime returns what a command costs the first node and the workstation together.
func (o *distantOperator) cpuTime(command func()) time.Duration {
	read := func() time.Duration {
		const firstTime, lastTime, tick = 13, 16, 10 * time.Millisecond // see proc_pid_stat(5)
		var children syscall.Rusage
		o.Check(syscall.Getrusage(syscall.RUSAGE_CHILDREN, &children))
		sum := time.Duration(children.Utime.Nano() + children.Stime.Nano())
		for _, pid := range pidsOf(o.Lab, o.Nodes[0]) {
			text, _ := os.ReadFile("/proc/" + pid + "/stat") // it may have exited
			fields := strings.Fields(string(text))
			for i := firstTime; i <= lastTime && i < len(fields); i++ {
				ticks, err := strconv.Atoi(fields[i])
				o.Check(err)
				sum += time.Duration(ticks) * tick
			}
		}
		return sum
	}
	before := read()
	command()
	time.Sleep(time.Second) // what the node does just afterwards is a cost of this command, and not of the next
	return read() - before
}

func (o *distantOperator) compareCPUTime(name, target string, own, peer func()) {
	peers, ours := o.cpuTime(peer), o.cpuTime(own)
	o.T.Logf("%s: %v of CPU time, or %.2f times its peer's %v (target: %s)", name, ours, ours.Seconds()/peers.Seconds(), peers, target)
}

// TestCostsAtTwoSizes is a benchmark, and judges no time. Each row has two sizes that are ten times apart.
func TestCostsAtTwoSizes(t *testing.T) {
	o := newDistantOperator(t, "", 1)
	n := o.Nodes[0]
	output, err := o.nodectl("context", "add", "near", "ssh://core@"+n.Address) // the link limits the rate
	require.NoError(t, err, output)
	appctl := func(dir string, args ...string) func() {
		return func() { o.appctl(o.Dir+"/"+dir, slices.Concat(args[:1], []string{"--context", "near"}, args[1:])...) }
	}
	const header, idle = "x-corebox: {settle: 0s}\nservices:\n", `image: "registry.test/site:1", command: [sleep, "9999"]`
	n.Run("docker pull registry.test/site:1")
	o.Step("services", func() {
		for _, count := range []int{3, 30} {
			name, project := fmt.Sprint("many", count), header
			for i := range count {
				project += fmt.Sprintf("  s%d: {%s}\n", i, idle)
			}
			o.Write(o.Dir+"/"+name+"/compose.yaml", project)
			o.Write(n.Dir+"/var/twin/compose.yaml", project)
			compose := func(verb string) func() { return func() { n.Run("cd /var/twin; docker compose " + verb) } }
			o.compareCPUTime(fmt.Sprint("a deploy of ", count), "1.5", appctl(name, "deploy"), compose("up -d --wait"))
			o.compareCPUTime(fmt.Sprint("a stop of ", count), "1.5", appctl(name, "stop", "--yes"), compose("stop"))
			compose("down")()
			appctl(name, "rm", "--yes")()
		}
	})
	o.Write(o.Dir+"/site/compose.yaml", header+"  web: {"+idle+", volumes: ['./www:/www:ro']}\n")
	o.Step("files", func() {
		received := func() float64 {
			count, err := strconv.ParseFloat(n.Run(`awk '$1 == "eth0:" { print $2 }' /proc/net/dev`), 64)
			o.Check(err)
			return count
		}
		for _, files := range []int{100, 1000} {
			content := make([]byte, 40_000)
			for i := range files {
				_, _ = rand.Read(content) // which never fails
				o.Write(fmt.Sprint(o.Dir, "/site/www/", i), string(content))
			}
			start := received()
			appctl("site", "deploy", "--yes")()
			first := received()
			o.Write(o.Dir+"/site/www/0", o.Read(o.Dir+"/site/www/0")+"x")
			appctl("site", "deploy", "--yes")()
			part := (received() - first) / (first - start)
			o.T.Logf("one byte more in %d files of 40 kB: %.3f of the first deploy's bytes (target: 0.05)", files, part)
			require.Less(o.T, part, 0.1) // the cuts depend on the random content
		}
	})
	o.Step("output", func() {
		for _, megabytes := range []int{30, 300} {
			dump := []string{"dd", "if=/dev/zero", "bs=1000000", fmt.Sprint("count=", megabytes)}
			run := func(cmd *exec.Cmd) func() {
				return func() {
					output, err := cmd.Output()
					require.NoError(o.T, err)
					require.Equal(o.T, megabytes*1_000_000, len(output))
				}
			}
			own := o.commandIn(o.Dir+"/site", append([]string{"appctl", "exec", "--context", "near", "web"}, dump...)...)
			peer := exec.CommandContext(t.Context(), o.Dir+"/bin/ssh", append([]string{"core@" + n.Address, "sudo docker exec site-web-1"}, dump...)...)
			o.compareCPUTime(fmt.Sprint("appctl exec, ", megabytes, " MB"), "1.5", run(own), run(peer))
		}
	})
	o.Step("applications", func() {
		o.Write(o.Dir+"/app/compose.yaml", header+"  web: {"+idle+", volumes: ['data:/data']}\nvolumes: {data: {}}\n")
		deployed := 0
		for _, count := range []int{3, 30} {
			for ; deployed < count; deployed++ {
				appctl("app", "deploy", "-p", fmt.Sprint("app", deployed))()
			}
			for _, command := range []string{"ls", "backups", "status -p app0", "deploy -p app0", "restart -p app0"} {
				o.T.Logf("appctl %s, with %d applications: %v of CPU time", command, count, o.cpuTime(appctl("app", strings.Fields(command)...)))
			}
			require.Len(o.T, regexp.MustCompile(`(?m)^app\d+ .*data +node1 +\d`).FindAllString(o.appctl(o.Dir+"/app", "backups"), -1), count)
		}
	})
}
