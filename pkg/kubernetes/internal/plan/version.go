package plan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The minor versions of Kubernetes 1 that can be installed: the oldest, and the default.
const OldestMinor, DefaultMinor = 33, 38

// A Version is a release of Kubernetes 1. The zero value stands for none.
type Version struct{ Minor, Patch int }

// ParseVersion reads 1.MINOR.PATCH, with or without a leading v.
func ParseVersion(text string) (Version, error) {
	phrases := strings.Split(strings.TrimPrefix(text, "v"), ".")
	if len(phrases) == 3 && phrases[0] == "1" {
		minor, minorErr := strconv.ParseUint(phrases[1], 10, 16)
		patch, patchErr := strconv.ParseUint(phrases[2], 10, 16)
		if minorErr == nil && patchErr == nil && minor > 0 {
			return Version{int(minor), int(patch)}, nil
		}
	}
	return Version{}, fmt.Errorf("invalid version %.40q: use a release such as 1.%d.0", text, DefaultMinor)
}

func (v Version) String() string {
	if v == (Version{}) {
		return ""
	}
	return fmt.Sprintf("v1.%d.%d", v.Minor, v.Patch)
}

// MarshalText is for encoding.TextMarshaler.
func (v Version) MarshalText() ([]byte, error) { return []byte(v.String()), nil }

// UnmarshalText is for encoding.TextUnmarshaler.
func (v *Version) UnmarshalText(text []byte) (err error) {
	*v = Version{}
	if len(text) > 0 {
		*v, err = ParseVersion(string(text))
	}
	return err
}

func (v Version) before(other Version) bool {
	return slices.Compare([]int{v.Minor, v.Patch}, []int{other.Minor, other.Patch}) < 0
}
