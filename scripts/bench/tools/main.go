// Tools compares the CPU time of corebox's shell and tools with that of the host's and busybox's. It runs each command
// at two sizes that are ten times apart, so that it shows a cost which grows faster than the job. `make bench-tools` calls it.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// maxGrowth is how many times the CPU time of the small input the large one may take.
const maxGrowth = 20

func main() {
	selected := flag.String("run", "", "run the commands that match this regular expression")
	binary := flag.String("corebox", "build/corebox", "the binary to measure")
	lines := flag.Int("lines", 300_000, "the lines of the large input")
	rounds := flag.Int("rounds", 3, "runs of each program, of which the fastest counts")
	flag.Parse()
	if err := bench(*selected, *binary, *lines, *rounds); err != nil {
		fmt.Fprintln(os.Stderr, "bench-tools:", err)
		os.Exit(1)
	}
}

func bench(selected, binary string, lines, rounds int) (err error) {
	selection, err := regexp.Compile(selected)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "bench-tools")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	b := benchmark{dir: dir, rounds: rounds}
	if err := b.prepare(binary, lines); err != nil {
		return err
	}
	fmt.Printf("%8s %6s %6s %7s %6s\n", "CPU time", "growth", "host's", "busybox", "target")
	for _, c := range commands() {
		if selection.MatchString(c.line) {
			fmt.Println(b.measure(c))
		}
	}
	return nil
}

// A benchmark has directories with the links of each set of programs, and with the inputs of each size.
type benchmark struct {
	dir    string
	rounds int
}

func (b benchmark) prepare(binary string, lines int) error {
	const links = `mkdir "$0/ours" "$0/busybox"; "$1" --install "$0/ours"; busybox --install -s "$0/busybox"; ln -s /usr/bin "$0/host"`
	if output, err := exec.Command("sh", "-ec", links, b.dir, binary).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot link the programs: %w: %s", err, output)
	}
	if err := writeInputs(filepath.Join(b.dir, "small"), lines/10); err != nil {
		return err
	}
	return writeInputs(filepath.Join(b.dir, "large"), lines)
}

// A result is a program's best run. It has no CPU time if the program has failed.
type result struct {
	cpu    time.Duration
	output []byte
}

// measure returns a row of the table. The programs take turns, so that other load slows them alike.
func (b benchmark) measure(c command) string {
	var small, ours, host, busybox result
	for range b.rounds {
		b.run(&small, c, "ours", "small")
		b.run(&ours, c, "ours", "large")
		b.run(&host, c, "host", "large")
		if !c.needsGNU {
			b.run(&busybox, c, "busybox", "large")
		}
	}
	var remarks []string
	for _, r := range []struct {
		applies bool
		text    string
	}{
		{ours.cpu == 0, "FAILS"},
		{host.cpu > 0 && !c.variesInOutput && !bytes.Equal(ours.output, host.output), "DIFFERS"},
		{ratio(ours, small) > maxGrowth, "GROWS"},
		{c.target > 0 && ratio(ours, host) > c.target, "MISSES"},
		{ratio(ours, busybox) > 1, "SLOWER THAN BUSYBOX"},
	} {
		if r.applies {
			remarks = append(remarks, r.text)
		}
	}
	return fmt.Sprintf("%5d ms %6s %6s %7s %6s  %s  %s", ours.cpu.Milliseconds(), figure(ratio(ours, small)),
		figure(ratio(ours, host)), figure(ratio(ours, busybox)), figure(c.target), c.line, strings.Join(remarks, ", "))
}

func (b benchmark) run(best *result, c command, programs, size string) {
	dir := filepath.Join(b.dir, size)
	output := filepath.Join(b.dir, "output")
	cleanup := exec.Command("rm", "-rf", filepath.Join(dir, "out"), output)
	if cleanup.Run() != nil {
		return
	}
	cmd := exec.Command("/usr/bin/timeout", "60", "/bin/sh", "-c", "{ "+c.line+`; } >"$0"`, output)
	cmd.Dir, cmd.Env = dir, []string{"PATH=" + filepath.Join(b.dir, programs), "LC_ALL=C.UTF-8"}
	if cmd.Run() != nil {
		return
	}
	if cpu := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(); best.cpu == 0 || cpu < best.cpu {
		best.cpu = cpu
		best.output, _ = os.ReadFile(output) // without it, the row says DIFFERS
	}
}

func ratio(a, b result) float64 {
	if b.cpu == 0 {
		return 0
	}
	return float64(a.cpu) / float64(b.cpu)
}

func figure(value float64) string {
	if value == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2f", value)
}
