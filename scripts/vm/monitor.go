package vm

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"time"
)

// Port returns the port on 127.0.0.1 that QEMU forwards to the given TCP port of the guest.
func (m *Machine) Port(guest int) (int, error) {
	pattern := `HOST_FORWARD\]\s+\d+\s+127\.0\.0\.1\s+(\d+)\s+\S+\s+` + strconv.Itoa(guest) + `\s`
	return m.number(fmt.Sprint("a forwarded port ", guest), "info usernet", pattern)
}

// Writes returns how many writes the machine has made to its disk since it last started.
func (m *Machine) Writes() (int, error) {
	return m.number("the disk", "info blockstats", `(?m)^disk\b.*\bwr_operations=(\d+)`)
}

// ThrottleDisk limits the disk to a number of bytes a second until the next boot; 0 ends the limit.
func (m *Machine) ThrottleDisk(rate int) error {
	return m.order("throttle the disk", fmt.Sprintf("block_set_io_throttle disk %d 0 0 0 0 0", rate))
}

// TranslatedBlocks returns how many blocks of code the emulator has translated since the
// machine last started. Unlike a time, it hardly depends on the host's load.
func (m *Machine) TranslatedBlocks() (int, error) {
	return m.number("the count of blocks", "info jit", `(?m)^TB count\s+(\d+)`)
}

// AfterWrites waits until the machine has made a number of writes, or has printed pattern.
func (m *Machine) AfterWrites(ctx context.Context, writes int, pattern string) error {
	printed := make(chan error, 1)
	ctx, cancel := context.WithTimeout(ctx, started)
	defer cancel()
	go func() {
		_, err := m.Console.Expect(ctx, pattern)
		printed <- err
	}()
	for {
		n, err := m.Writes()
		if err != nil || n >= writes {
			return err
		}
		select {
		case err := <-printed:
			return err
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// number returns the first group of a pattern in the output of a monitor command.
func (m *Machine) number(what, command, pattern string) (int, error) {
	text, err := m.human(command)
	if err != nil {
		return 0, err
	}
	match := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if match == nil {
		return 0, fmt.Errorf("cannot find %s in %q", what, text)
	}
	return strconv.Atoi(match[1])
}

// order runs a monitor command that prints something only if it fails.
func (m *Machine) order(purpose, command string) error {
	refusal, err := m.human(command)
	if refusal != "" {
		return fmt.Errorf("cannot %s: %s", purpose, refusal)
	}
	return err
}
