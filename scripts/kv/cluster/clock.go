package cluster

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

// SetClock makes the wall clock of the running process go wrong by the given time, as that of
// a machine whose time was set. No namespace has such a clock, and a static program cannot be
// preloaded. But all programs read the time through a function that the kernel maps into them.
func (m *Member) SetClock(wrong time.Duration) error {
	if !m.Running() {
		return nil
	}
	if err := m.setClock(wrong); err != nil && m.Running() {
		return fmt.Errorf("cannot set the clock of %s: %w", m.Name, err)
	}
	return nil
}

// clock is what clock_gettime becomes: the system call, and for CLOCK_REALTIME seconds on top,
// which stand behind it.
var clock = []byte{
	0xb8, 0xe4, 0x00, 0x00, 0x00, // mov eax, 228
	0x0f, 0x05, // syscall
	0x85, 0xff, // test edi, edi
	0x75, 0x0a, // jne ret
	0x48, 0x8b, 0x0d, 0x06, 0x00, 0x00, 0x00, // mov rcx, [seconds]
	0x48, 0x01, 0x0e, // add [rsi], rcx
	0xc3,       // ret
	0x00, 0x00, // seconds
}

func (m *Member) setClock(wrong time.Duration) error {
	if runtime.GOARCH != "amd64" {
		return errors.New("supported only on amd64")
	}
	proc := fmt.Sprintf("/proc/%d/", m.PID())
	if err := started(proc, m.args[0]); err != nil {
		return err
	}
	start, end, err := vdso(proc)
	if err != nil {
		return err
	}
	memory, err := os.OpenFile(proc+"mem", os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer memory.Close()
	image := make([]byte, end-start)
	if _, err := memory.ReadAt(image, start); err != nil {
		return err
	}
	at := len(image) - len(clock) - 8 // there is room behind the code
	seconds := binary.LittleEndian.AppendUint64(nil, uint64(wrong/time.Second))
	if _, err := memory.WriteAt(seconds, start+int64(at+len(clock))); err != nil {
		return err
	}
	if bytes.HasPrefix(image[at:], clock) {
		return nil
	}
	if len(bytes.Trim(image[at:], "\x00")) > 0 {
		return errors.New("no free space in the vDSO")
	}
	entry, err := function(image, "__vdso_clock_gettime")
	if err != nil {
		return err
	}
	if _, err := memory.WriteAt(clock, start+int64(at)); err != nil {
		return err
	}
	if err := m.Pause(); err != nil { // nobody may be in the middle of what changes
		return err
	}
	defer m.Resume()
	if err := stopped(proc); err != nil {
		return err
	}
	jump := binary.LittleEndian.AppendUint32([]byte{0xe9}, uint32(at-entry-5))
	_, err = memory.WriteAt(jump, start+int64(entry))
	return err
}

// started waits until a process runs the program. Start returns before the kernel has mapped the
// vDSO, and the programs that lead up to the member's have a vDSO of their own.
func started(proc, program string) error {
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		args, err := os.ReadFile(proc + "cmdline")
		if err != nil || bytes.HasPrefix(args, []byte(program+"\x00")) {
			return err
		}
	}
	return fmt.Errorf("it has not started %s within a minute", program)
}

// stopped waits until all threads of a process have heard that they are to stop.
func stopped(proc string) error {
	threads, err := filepath.Glob(proc + "task/*/stat")
	for _, path := range threads {
		for stat := []byte(nil); err == nil && !bytes.Contains(stat, []byte(") T ")); {
			stat, err = os.ReadFile(path)
		}
	}
	return err
}

// vdso returns where the kernel's functions are in a process.
func vdso(proc string) (start, end int64, err error) {
	maps, err := os.ReadFile(proc + "maps")
	if err != nil {
		return 0, 0, err
	}
	for line := range strings.Lines(string(maps)) {
		if strings.HasSuffix(line, "[vdso]\n") {
			_, err = fmt.Sscanf(line, "%x-%x", &start, &end)
			return start, end, err
		}
	}
	return 0, 0, errors.New("it has no vdso")
}

func function(image []byte, name string) (offset int, err error) {
	file, err := elf.NewFile(bytes.NewReader(image))
	if err != nil {
		return 0, err
	}
	symbols, err := file.DynamicSymbols()
	if err != nil {
		return 0, err
	}
	for _, s := range symbols {
		if s.Name == name {
			return int(s.Value), nil
		}
	}
	return 0, fmt.Errorf("the kernel has no %s", name)
}
