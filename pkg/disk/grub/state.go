package grub

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

const signature = "# GRUB Environment Block\n"

// MaxState bounds the size of an encoded State: three command lines and little else.
const MaxState = 16 << 10

// A State is the boot order in the form that Script reads. GRUB changes only Used and
// ProposalUsed, in place and within the first sector, so a power cut cannot tear its write.
// Both slots' versions read and rewrite it: a variable keeps its meaning for ever.
type State struct {
	First     Kernel
	FirstName string // the file name of First that Tries was taken from
	Tries     int    // how often First boots before Second takes over
	Used      int    // boots of First since this file was written, at most 3
	Second    Kernel // zero if there is no fallback

	Proposal     string // a command line for First that gets one try; "" for none
	ProposalUsed bool
}

// Pick returns the kernel that Script boots when nobody presses a key, and the state after that.
func (s State) Pick() (Kernel, State) {
	switch {
	case s.Second.Version != "" && s.Used >= s.Tries:
		return s.Second, s
	case s.Proposal != "" && !s.ProposalUsed:
		kernel := s.First
		kernel.Arguments = s.Proposal
		s.ProposalUsed = true
		return kernel, s
	}
	s.Used = min(s.Used+1, 3)
	return s.First, s
}

// Encode returns a GRUB environment block of whole sectors.
func (s State) Encode() []byte {
	var text strings.Builder
	text.WriteString(signature)
	escape := strings.NewReplacer(`\`, `\\`, "\n", " ")
	set := func(name, value string) { text.WriteString(name + "=" + escape.Replace(value) + "\n") }
	setKernel := func(prefix string, k Kernel) {
		set(prefix+"_version", k.Version)
		set(prefix+"_linux", k.Linux)
		set(prefix+"_initrd", k.Initrd)
		set(prefix+"_arguments", k.Arguments)
	}
	proposalUsed := "0"
	if s.ProposalUsed {
		proposalUsed = "1"
	}
	set("used", strconv.Itoa(s.Used))
	set("proposal_used", proposalUsed)
	set("tries", strconv.Itoa(s.Tries))
	set("first_name", s.FirstName)
	setKernel("first", s.First)
	setKernel("second", s.Second)
	set("proposal", s.Proposal)
	set("serial", serialOptions(s.First.Arguments))
	return []byte(text.String() + strings.Repeat("#", Sector-text.Len()%Sector))
}

// serialOptions makes GRUB's menu appear on the serial port that Linux will use, if any.
func serialOptions(commandLine string) string {
	for argument := range strings.FieldsSeq(commandLine) {
		unit, speed := 0, 9600 // the default of Linux
		if found, _ := fmt.Sscanf(argument, "console=ttyS%d,%d", &unit, &speed); found > 0 {
			return fmt.Sprintf("--unit=%d --speed=%d", unit, speed)
		}
	}
	return ""
}

// Decode reads what Encode wrote and GRUB may have changed. It ignores unknown variables.
func Decode(data []byte) (State, error) {
	text, ok := strings.CutPrefix(string(data), signature)
	if !ok {
		return State{}, errors.New("it is not a GRUB environment block")
	}
	values := map[string]string{}
	for line := range strings.SplitSeq(text, "\n") {
		name, value, _ := strings.Cut(line, "=")
		values[name] = strings.ReplaceAll(value, `\\`, `\`)
	}
	tries, err := strconv.ParseUint(values["tries"], 10, 31)
	if err != nil {
		return State{}, fmt.Errorf("cannot read the number of tries: %w", err)
	}
	used, err := strconv.ParseUint(values["used"], 10, 2)
	if err != nil {
		return State{}, fmt.Errorf("cannot read the number of boots: %w", err)
	}
	kernel := func(prefix string) Kernel {
		return Kernel{values[prefix+"_version"], values[prefix+"_linux"], values[prefix+"_initrd"], values[prefix+"_arguments"]}
	}
	return State{
		First: kernel("first"), FirstName: values["first_name"], Tries: int(tries), Used: int(used), Second: kernel("second"),
		Proposal: values["proposal"], ProposalUsed: values["proposal_used"] != "0",
	}, nil
}
