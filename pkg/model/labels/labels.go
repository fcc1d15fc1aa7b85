// Package labels parses the names and labels of nodes, and the selectors that choose by them.
// It is a leaf, so that the firewall and the check of configs need nothing of the cluster.
package labels

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Labels select nodes for groups.
type Labels map[string]string

// Max is how many labels a node may have.
const Max = 64

// String returns KEY=VALUE pairs, sorted and separated by commas.
func (l Labels) String() string {
	pairs := lists.Map(slices.Sorted(maps.Keys(l)), func(key string) string { return key + "=" + l[key] })
	return strings.Join(pairs, ",")
}

// Parse reads what String returns.
func Parse(text string) (Labels, error) {
	labels := Labels{}
	if text == "" {
		return labels, nil
	}
	for pair := range strings.SplitSeq(text, ",") {
		key, value, ok := strings.Cut(strings.TrimSpace(pair), "=")
		if !ok {
			return nil, fmt.Errorf("invalid label %q: use KEY=VALUE", pair)
		}
		if _, twice := labels[key]; twice {
			return nil, fmt.Errorf("label %q is given twice", key)
		}
		labels[key] = value
	}
	return labels, labels.Check()
}

// Check enforces the syntax and the number of labels.
func (l Labels) Check() error {
	if len(l) > Max {
		return fmt.Errorf("too many labels: %d, at most %d", len(l), Max)
	}
	const allowed = lower + "ABCDEFGHIJKLMNOPQRSTUVWXYZ-_./"
	for key, value := range l {
		if key == "" || len(key) > 63 || len(value) > 63 || strings.Trim(key+value, allowed) != "" || key[0] == '-' || key[len(key)-1] == '-' {
			return fmt.Errorf("invalid label %q: keys and values have up to 63 letters, digits, '-', '_', '.' and '/'", key+"="+value)
		}
	}
	return nil
}

// Contains reports whether l has all of the other labels, with the same values.
func (l Labels) Contains(other Labels) bool {
	for key, want := range other {
		value, found := l[key]
		if !found || value != want {
			return false
		}
	}
	return true
}

const lower = "abcdefghijklmnopqrstuvwxyz0123456789"

// CheckName accepts a lower-case DNS label (RFC 1123).
func CheckName(name string) error {
	if name == "" || len(name) > 63 || strings.Trim(name, lower+"-") != "" || name[0] == '-' || name[len(name)-1] == '-' {
		return fmt.Errorf("invalid name %q: use 1 to 63 lower-case letters, digits and inner hyphens", name)
	}
	return nil
}
