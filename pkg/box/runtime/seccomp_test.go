package runtime_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/moby/profiles/seccomp"
	"github.com/opencontainers/runtime-spec/specs-go"
	libseccomp "github.com/seccomp/libseccomp-golang"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A filter is what libcontainer tells the library.
type filter struct {
	name   string
	action libseccomp.ScmpAction
	arches []libseccomp.ScmpArch
	rules  []rule
}

type rule struct {
	action     libseccomp.ScmpAction
	call       libseccomp.ScmpSyscall
	conditions []libseccomp.ScmpCondition
}

// TestFilters builds filters with our library and with libseccomp, and asks both programs
// about calls of all architectures, with arguments around the values of the conditions.
func TestFilters(t *testing.T) {
	need.Long(t)
	filters := []filter{
		{name: "no rules", action: libseccomp.ActAllow},
		{name: "no rules, more architectures", action: libseccomp.ActErrno.SetReturnCode(38), arches: []libseccomp.ScmpArch{libseccomp.ArchX32, libseccomp.ArchX86}},
	}
	for _, capabilities := range [][]string{nil, {"CAP_SYS_ADMIN"}, {"CAP_SYS_CHROOT", "CAP_SYS_PTRACE", "CAP_BPF", "CAP_SYS_TIME"}} {
		spec := &specs.Spec{Process: &specs.Process{Capabilities: &specs.LinuxCapabilities{Bounding: capabilities}}}
		profile, err := seccomp.GetDefaultProfile(spec)
		if err != nil {
			t.Fatal(err)
		}
		filters = append(filters, fromProfile(t, fmt.Sprint("Docker's default with ", capabilities), profile))
	}
	for name, profile := range profiles {
		filters = append(filters, fromProfile(t, name, profile))
	}
	source := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		filters = append(filters, randomFilter(source, false))
	}

	for i, want := range reference(t, filters) {
		f := filters[i]
		got, err := f.program(t)
		if (err != nil) != (want == nil) {
			t.Errorf("%s: our error: %v; libseccomp has one: %v\n%+v", f.name, err, want == nil, f)
		}
		if err != nil || want == nil {
			continue
		}
		if f.name != random {
			t.Logf("%s: %d instructions, libseccomp needs %d", f.name, len(got)/8, len(want)/8)
		}
		compare(t, f, disassemble(t, got), disassemble(t, want))
	}
}

// TestOneNameIsOneCall holds the library to upstream's interface. Package engine tests the
// conversion of the joined names that an earlier release stored.
func TestOneNameIsOneCall(t *testing.T) {
	if n, err := libseccomp.GetSyscallFromName("read write"); err == nil {
		t.Errorf("two names have the number %d", n)
	}
}

func compare(t *testing.T, f filter, got, want []bpf.Instruction) {
	numbers, arguments := numbers(got, want), f.arguments()
	ours, err := bpf.NewVM(got)
	theirs, err2 := bpf.NewVM(want)
	if err != nil || err2 != nil {
		t.Fatalf("%s: cannot run the programs: %v, %v", f.name, err, err2)
	}
	for _, arch := range []uint32{unix.AUDIT_ARCH_X86_64, unix.AUDIT_ARCH_I386, unix.AUDIT_ARCH_AARCH64, unix.AUDIT_ARCH_ARM, unix.AUDIT_ARCH_MIPSEL, unix.AUDIT_ARCH_PPC64LE, unix.AUDIT_ARCH_RISCV64} {
		for _, number := range numbers {
			for _, a := range arguments {
				got, want := run(ours, arch, number, a), run(theirs, arch, number, a)
				if got != want {
					t.Errorf("%s: call %#x of %#x with %#x returns %#x, libseccomp's %#x\n%+v", f.name, number, arch, a, got, want, f)
					return
				}
			}
		}
	}
}

// run asks a program about a call.
func run(vm *bpf.VM, arch, number uint32, arguments [6]uint64) libseccomp.ScmpAction {
	var data [64]byte // struct seccomp_data, each word in the byte order of bpf.VM
	binary.BigEndian.PutUint32(data[:], number)
	binary.BigEndian.PutUint32(data[4:], arch)
	for i, a := range arguments {
		binary.BigEndian.PutUint32(data[16+8*i:], uint32(a))
		binary.BigEndian.PutUint32(data[20+8*i:], uint32(a>>32))
	}
	action, _ := vm.Run(data[:])
	return libseccomp.ScmpAction(action)
}

// TestRules holds programs to the rules themselves. It has calls with several rules for
// ranges, where libseccomp 2.5 compares with the wrong half of an argument.
func TestRules(t *testing.T) {
	native, _ := libseccomp.GetNativeArch()
	source := rand.New(rand.NewPCG(3, 4))
	for range 300 {
		f := randomFilter(source, true)
		code, err := f.program(t)
		if err != nil {
			t.Fatalf("%v\n%+v", err, f)
		}
		vm, err := bpf.NewVM(disassemble(t, code))
		if err != nil {
			t.Fatal(err)
		}
		for _, call := range f.rules {
			for _, a := range f.arguments() {
				want := f.action
				for _, r := range f.rules {
					if r.call == call.call && !slices.ContainsFunc(r.conditions, func(c libseccomp.ScmpCondition) bool { return !holds(c, a[c.Argument]) }) {
						want = r.action
					}
				}
				if got := run(vm, uint32(native), uint32(call.call), a); got != want && call.call >= 0 {
					t.Fatalf("call %d with %#x returns %#x, want %#x\n%+v", call.call, a, got, want, f)
				}
			}
		}
	}
}

func holds(c libseccomp.ScmpCondition, value uint64) bool {
	switch c.Op {
	case libseccomp.CompareNotEqual:
		return value != c.Operand1
	case libseccomp.CompareLess:
		return value < c.Operand1
	case libseccomp.CompareLessOrEqual:
		return value <= c.Operand1
	case libseccomp.CompareEqual:
		return value == c.Operand1
	case libseccomp.CompareGreaterEqual:
		return value >= c.Operand1
	case libseccomp.CompareGreater:
		return value > c.Operand1
	}
	return value&c.Operand1 == c.Operand2&c.Operand1
}

// numbers returns the calls at which a program may change its mind: those around everything
// that it compares with. Between them it returns the same for all.
func numbers(programs ...[]bpf.Instruction) []uint32 {
	var numbers []uint32
	for _, in := range slices.Concat(programs...) {
		if jump, ok := in.(bpf.JumpIf); ok {
			numbers = append(numbers, jump.Val-1, jump.Val, jump.Val+1)
		}
	}
	slices.Sort(numbers)
	return slices.Compact(numbers)
}

// arguments returns values on both sides of the limits that the conditions set.
func (f filter) arguments() [][6]uint64 {
	all := [][6]uint64{{}, {^uint64(0), ^uint64(0), ^uint64(0), ^uint64(0), ^uint64(0), ^uint64(0)}}
	for _, r := range f.rules {
		var exact [6]uint64
		for _, c := range r.conditions {
			exact[c.Argument] = c.Operand1
			if c.Op == libseccomp.CompareMaskedEqual {
				exact[c.Argument] = c.Operand2
			}
		}
		for _, c := range r.conditions {
			for _, change := range []uint64{0, 1, ^uint64(0), 1 << 32, 1 << 63, c.Operand1} {
				a := exact
				a[c.Argument] += change
				all = append(all, a)
			}
		}
	}
	slices.SortFunc(all, func(a, b [6]uint64) int { return slices.Compare(a[:], b[:]) })
	return slices.Compact(all)
}

// program builds the filter as libcontainer does.
func (f filter) program(t *testing.T) ([]byte, error) {
	built, err := libseccomp.NewFilter(f.action)
	if err != nil {
		return nil, err
	}
	for _, arch := range f.arches {
		if err := built.AddArch(arch); err != nil {
			return nil, err
		}
	}
	for _, r := range f.rules {
		if err := built.AddRuleConditional(r.call, r.action, r.conditions); err != nil {
			return nil, err
		}
	}
	file, err := os.Create(filepath.Join(t.TempDir(), "bpf"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := built.ExportBPF(file); err != nil {
		t.Fatal(err)
	}
	code, err := os.ReadFile(file.Name())
	return code, err
}

// reference returns the programs of libseccomp, nil for those that it refuses.
func reference(t *testing.T, filters []filter) [][]byte {
	program := filepath.Join(t.TempDir(), "libseccomp")
	if out, err := exec.Command("cc", "-o", program, "testdata/libseccomp.c", "-lseccomp").CombinedOutput(); err != nil {
		t.Fatalf("cannot build testdata/libseccomp.c: %v\n%s", err, out)
	}
	var in strings.Builder
	for _, f := range filters {
		fmt.Fprintln(&in, uint32(f.action), len(f.arches))
		for _, arch := range f.arches {
			fmt.Fprintln(&in, uint32(arch))
		}
		fmt.Fprintln(&in, len(f.rules))
		for _, r := range f.rules {
			fmt.Fprintln(&in, uint32(r.action), uint32(r.call), len(r.conditions))
			for _, c := range r.conditions {
				fmt.Fprintln(&in, c.Argument, c.Op, c.Operand1, c.Operand2)
			}
		}
	}
	cmd := exec.Command(program)
	cmd.Stdin = strings.NewReader(in.String())
	out, err := cmd.Output()
	if err != nil {
		t.Fatal("libseccomp:", err)
	}
	programs := make([][]byte, len(filters))
	reader := bytes.NewReader(out)
	for i := range programs {
		var head struct{ Error, Size int32 }
		if err := binary.Read(reader, binary.NativeEndian, &head); err != nil {
			t.Fatalf("no answer of libseccomp about %s", filters[i].name)
		}
		if head.Error == 0 {
			programs[i] = make([]byte, head.Size)
			io.ReadFull(reader, programs[i])
		}
	}
	return programs
}

func disassemble(t *testing.T, code []byte) []bpf.Instruction {
	raw := make([]bpf.RawInstruction, len(code)/8)
	for i := range raw {
		in := code[8*i:]
		raw[i] = bpf.RawInstruction{Op: binary.NativeEndian.Uint16(in), Jt: in[2], Jf: in[3], K: binary.NativeEndian.Uint32(in[4:])}
	}
	program, ok := bpf.Disassemble(raw)
	if !ok {
		t.Fatalf("cannot read the program %v", raw)
	}
	return program
}
