package proc

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const fixture Dir = "testdata/proc"

func TestProcesses(t *testing.T) {
	all, err := fixture.Processes()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, p := range all {
		got = append(got, fmt.Sprint(p.PID, " ", p.Parent, " ", string(p.State), " ", p.Command()))
	}
	want := []string{
		"1 0 S /usr/lib/systemd/systemd --system",
		"2 0 S [kthreadd]",
		"15 2 I [kworker/0:0H-kblockd]",
		"300 1 S sshd -D",
		"4000 300 S -sh",
		"4100 4000 R /tmp/my (odd) name --text two\nlines",
		"4101 4000 Z [gone] <defunct>",
	}
	if strings.Join(got, "|") != strings.Join(want, "|") {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestProcess(t *testing.T) {
	p, err := fixture.Process(4100)
	if err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(p.Name, p.Group, p.Session, p.Foreground, p.Time(), p.Start, p.Nice, p.Threads, p.CPU, p.EUID, p.Resident, p.Shared)
	want := fmt.Sprint("my (odd) name", 4100, 4000, 4100, 9700, 9003000, 19, 1, 1, 65534, 819200<<10, 409600<<10)
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if _, err := fixture.Process(99); err == nil {
		t.Error("a process that is not there has no error")
	}
}

func TestRuns(t *testing.T) {
	for _, test := range []struct {
		pid     int
		program string
		want    bool
	}{
		{1, "systemd", true}, {1, "/usr/lib/systemd/systemd", true}, {1, "/bin/systemd", false},
		{2, "kthreadd", true}, {4000, "sh", true}, {4100, "my (odd) name", true}, {300, "ssh", false},
	} {
		p, err := fixture.Process(test.pid)
		if err != nil || p.Runs(test.program) != test.want {
			t.Errorf("%d runs %s: not %t, %v", test.pid, test.program, test.want, err)
		}
	}
}

func TestTree(t *testing.T) {
	all, err := fixture.Processes()
	if err != nil {
		t.Fatal(err)
	}
	sorted, indent := Tree(all)
	var got strings.Builder
	for _, p := range sorted {
		fmt.Fprintf(&got, "%s%s\n", indent[p.PID], p.Name)
	}
	want := `systemd
 \_ sshd
     \_ sh
         \_ my (odd) name
         \_ gone
kthreadd
 \_ kworker/0:0H-kblockd
`
	if got.String() != want {
		t.Errorf("got\n%swant\n%s", got.String(), want)
	}
}

func TestMachine(t *testing.T) {
	memory, err := fixture.Memory()
	if err != nil || memory.Total != 4096000<<10 || memory.Used() != 1024000<<10 || memory.Cached != 1200000<<10 {
		t.Errorf("Memory: %+v, %v", memory, err)
	}
	if load, err := fixture.Load(); err != nil || load != [3]float64{0.52, 1.25, 15} {
		t.Errorf("Load: %v, %v", load, err)
	}
	if up, err := fixture.Uptime(); err != nil || up != 90061*time.Second+500*time.Millisecond {
		t.Errorf("Uptime: %v, %v", up, err)
	}
	cpu, err := fixture.CPU()
	if err != nil || cpu.Total() != 4221 || cpu.Sub(cpu).Total() != 0 {
		t.Errorf("CPU: %+v, %v", cpu, err)
	}
	if width := fixture.PIDWidth(); width != 7 {
		t.Errorf("PIDWidth: %d", width)
	}
}

func TestTerminals(t *testing.T) {
	terminals := fixture.Terminals()
	for want, device := range map[string]uint64{
		"?": 0, "pts/0": unix.Mkdev(136, 0), "pts/300": unix.Mkdev(136, 300), "tty1": unix.Mkdev(4, 1), "tty0": unix.Mkdev(4, 0),
		"ttyS1": unix.Mkdev(4, 65), "hvc0": unix.Mkdev(229, 0), "console": unix.Mkdev(5, 1),
	} {
		if got := terminals.Name(device); got != want {
			t.Errorf("device %d is called %s, want %s", device, got, want)
		}
	}
}

func FuzzParseStat(f *testing.F) {
	text, err := fixture.read("4100", "stat")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(text)
	f.Add("1 (x")
	f.Add("1 )(")
	f.Fuzz(func(t *testing.T, text string) { parseStat(text) })
}
