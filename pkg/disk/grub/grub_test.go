package grub

import (
	"bytes"
	"testing"
)

func example() State {
	return State{
		First: Kernel{"2", "10+20", "30+40", `roothash=ab a\b console=ttyS1,57600n8`}, FirstName: "corebox_2+3-0.efi", Tries: 3,
		Second: Kernel{"1", "11+21", "32+41", "roothash=cd"}, Proposal: string(bytes.Repeat([]byte("x"), 1500)),
	}
}

func TestBootChangesOnlyTheFirstSector(t *testing.T) {
	state := example()
	for _, want := range []string{"2", "2", "2", "2", "1", "1"} {
		kernel, next := state.Pick()
		before, after := state.Encode(), next.Encode()
		if kernel.Version != want || len(after)%Sector != 0 || !bytes.Equal(before[Sector:], after[Sector:]) {
			t.Fatalf("booted %s, want %s; the state became %s", kernel.Version, want, after)
		}
		state = next
	}
}

func TestSerialOptions(t *testing.T) {
	for line, want := range map[string]string{
		"console=tty0":                         "",
		"console=tty0 console=ttyS1,57600n8":   "--unit=1 --speed=57600",
		"console=ttyS2 console=ttyS0,115200":   "--unit=2 --speed=9600",
		"netconsole=ttyS0 console=ttySAC0,300": "",
	} {
		if got := serialOptions(line); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(example().Encode())
	f.Add([]byte(signature + "used=9\ntries=1\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		state, err := Decode(data)
		if err != nil {
			return
		}
		if again, err := Decode(state.Encode()); err != nil || again != state {
			t.Errorf("%+v became %+v: %v", state, again, err)
		}
	})
}
