package secureboot

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk/extension"
	"github.com/corebox-os/corebox/pkg/disk/kargs"
	"github.com/corebox-os/corebox/pkg/disk/uki"
)

// Supported is the line of os-release by which an image says that its init obeys kargs.SignedEnd.
// Signing any other image would let unsigned arguments in behind the owner's signature.
const Supported = "COREBOX_SECURE_BOOT=yes"

// maxCommandLine is what Linux takes, in bytes. It would cut off the end of a longer one.
const maxCommandLine = 2047

// clearMemory is on every signed command line unless the owner removes it. Without it, root in a
// boot that leaves STATE locked can find the key of the boot before in /proc/kcore.
const clearMemory = "init_on_free=1"

// SignOptions may be zero.
type SignOptions struct {
	// Kernel arguments, as in a config. Nothing can change the command lines afterwards.
	AddArguments, RemoveArguments []string
}

func (o SignOptions) edit() kargs.Edit {
	return kargs.Edit{Add: o.AddArguments, Remove: o.RemoveArguments}
}

// Check refuses a kernel argument that a node must not be given, or must keep.
func (o SignOptions) Check() error { return o.edit().Check() }

// SignUKI signs a unified kernel image of corebox, or signs it again. It closes its command lines
// and adds the policy key, with a signed value of PCR 11 for the FIRST profile only, so that the
// rescue entry unseals nothing. The same input always gives the same bytes.
func (k *Keys) SignUKI(image []byte, o SignOptions) ([]byte, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	prepared, err := k.prepareUKI(image, o)
	if err != nil {
		return nil, fmt.Errorf("cannot sign the kernel image: %w", err)
	}
	return k.SignProgram(prepared)
}

func (k *Keys) prepareUKI(image []byte, o SignOptions) ([]byte, error) {
	parts, err := splitUKI(image)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(strings.Split(string(find(parts.sections, ".osrel")), "\n"), Supported) {
		return nil, errors.New("it is not one of a current corebox, and would obey unsigned kernel arguments")
	}
	sections := slices.DeleteFunc(parts.sections, func(s uki.Section) bool { return s.Name == ".pcrsig" || s.Name == ".pcrpkey" })
	for i, s := range sections {
		if s.Name == extension.SignatureSection {
			sections[i].Data, err = k.signModules(s.Data)
		}
		if err != nil {
			return nil, err
		}
		if s.Name != ".cmdline" {
			continue
		}
		open, _, _ := strings.Cut(string(s.Data), kargs.SignedEnd)
		open = kargs.Edit{Add: []string{clearMemory}}.Apply(open)
		sections[i].Data = []byte(o.edit().Apply(open) + kargs.SignedEnd)
		if len(sections[i].Data) > maxCommandLine {
			return nil, fmt.Errorf("its command line would have more than %d bytes", maxCommandLine)
		}
	}
	public, err := publicPEM(k.policy)
	if err != nil {
		return nil, err
	}
	base, profiles := cutProfile(sections)
	base = append(slices.Clone(base), uki.Section{Name: ".pcrpkey", Data: public})
	if find(base, ".cmdline") == nil {
		return nil, errors.New("it has no command line, so the bootloader could supply any")
	}
	policy, err := k.signPolicy(predictPCR(slices.Concat(firstProfile(profiles), base, parts.stubSections)))
	if err != nil {
		return nil, err
	}
	return uki.Build(parts.stub, slices.Concat(base, []uki.Section{{Name: ".pcrsig", Data: policy}}, profiles))
}

// find returns the first section with a name, or nil.
func find(sections []uki.Section, name string) []byte {
	return lists.First(sections, func(s uki.Section) bool { return s.Name == name }).Data
}

// cutProfile splits before the first .profile.
func cutProfile(sections []uki.Section) (before, rest []uki.Section) {
	i := slices.IndexFunc(sections, func(s uki.Section) bool { return s.Name == ".profile" })
	if i < 0 {
		return sections, nil
	}
	return sections[:i], sections[i:]
}

func firstProfile(profiles []uki.Section) []uki.Section {
	if len(profiles) == 0 {
		return nil
	}
	own, _ := cutProfile(profiles[1:])
	return profiles[:1+len(own)]
}

// ukiParts are the input of uki.Build.
type ukiParts struct {
	stub                   []byte
	stubSections, sections []uki.Section
}

// splitUKI undoes uki.Build and a signature.
func splitUKI(image []byte) (ukiParts, error) {
	p, err := parseProgram(section(image))
	if err != nil {
		return ukiParts{}, err
	}
	var all []uki.Section
	for _, s := range p.sections {
		data := image[s.PointerToRawData:][:min(s.VirtualSize, s.SizeOfRawData)]
		all = append(all, uki.Section{Name: string(bytes.TrimRight(s.Name[:], "\x00")), Data: data})
	}
	first := slices.IndexFunc(all, func(s uki.Section) bool { return s.Name == ".osrel" })
	if first < 1 || find(all[first:], ".linux") == nil {
		return ukiParts{}, errors.New("it is not a unified kernel image")
	}
	stub, err := uki.Stub(image)
	return ukiParts{stub: stub, stubSections: all[:first], sections: all[first:]}, err
}
