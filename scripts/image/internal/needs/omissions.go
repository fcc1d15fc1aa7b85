package needs

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/base/kmod"
	"github.com/corebox-os/corebox/scripts/image/root"
)

// An Omission is something that is left out on purpose.
type Omission struct {
	Kind Kind
	// Pattern is a glob in which * also matches a slash. It is compared with a need's name,
	// and with the last element of that name.
	Pattern string
}

// ReadOmissions reads a list such as rootfs/left-out: lines of the form "KIND: REASON", each
// followed by indented lines of patterns.
func ReadOmissions(list string, a arch.Arch) ([]Omission, error) {
	sections, err := root.ReadListFor(list, a)
	if err != nil {
		return nil, err
	}
	kinds := []Kind{Program, Unit, Module, Firmware, Library, File}
	var omissions []Omission
	for _, section := range sections {
		kind, reason, _ := strings.Cut(section.Name, ":")
		if !slices.Contains(kinds, Kind(kind)) || reason == "" {
			return nil, fmt.Errorf("cannot read %q in %s: expected KIND: REASON, where KIND is one of %s", section.Name, list, kinds)
		}
		for pattern := range strings.FieldsSeq(strings.Join(section.Lines, " ")) {
			omissions = append(omissions, Omission{Kind(kind), pattern})
		}
	}
	return omissions, nil
}

// Covers reports whether the omission explains why something is absent.
func (o Omission) Covers(need Need) bool {
	matches := kmod.Match(o.Pattern, need.Name) || kmod.Match(o.Pattern, path.Base(need.Name))
	return o.Kind == need.Kind && matches
}

// Unexplained returns the needs that no omission covers.
func Unexplained(missing []Need, omissions []Omission) []Need {
	return slices.DeleteFunc(slices.Clone(missing), func(need Need) bool {
		return slices.ContainsFunc(omissions, func(o Omission) bool { return o.Covers(need) })
	})
}
