package cluster

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// TestSetClock sets the clock of a process, this program, which prints the time for each line.
func TestSetClock(t *testing.T) {
	if os.Getenv("TELL_TIME") != "" {
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			fmt.Println(time.Now().Unix())
		}
		return
	}
	m := &Member{Name: "clock", args: []string{os.Args[0], "-test.run=TestSetClock"}, done: make(chan struct{})}
	m.cmd = exec.Command("env", m.args...) // like a member, it starts as another program
	m.cmd.Env = append(os.Environ(), "TELL_TIME=1")
	in, err := m.cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := m.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := m.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer m.cmd.Process.Kill()
	times := bufio.NewReader(out)
	for _, wrong := range []time.Duration{24 * time.Hour, 0, -time.Hour, 0} {
		if err := m.SetClock(wrong); err != nil {
			t.Fatal(err)
		}
		fmt.Fprintln(in)
		line, err := times.ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		var now int64
		fmt.Sscan(strings.TrimSpace(line), &now)
		if off := time.Until(time.Unix(now, 0)) - wrong; off.Abs() > time.Minute {
			t.Errorf("set wrong by %v, it is wrong by %v more", wrong, off)
		}
	}
}
