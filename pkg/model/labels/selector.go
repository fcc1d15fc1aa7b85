package labels

import (
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

const maxTerms = 16

// A Selector chooses nodes by their labels. All its terms must hold; the zero value chooses
// every node. As text it is Kubernetes' equality syntax: role=web,zone!=a,ssd,!canary.
type Selector []term

type term struct {
	key, value string
	anyValue   bool // the term is about the key's presence
	negated    bool
}

// ParseSelector reads a selector, and refuses one that no node could match.
func ParseSelector(text string) (Selector, error) {
	var s Selector
	if strings.TrimSpace(text) == "" {
		return s, nil
	}
	for field := range strings.SplitSeq(text, ",") {
		var t term
		key, value, compares := strings.Cut(strings.TrimSpace(field), "=")
		if compares {
			key, t.negated = strings.CutSuffix(key, "!")
			if !t.negated {
				value = strings.TrimPrefix(value, "=")
			}
		} else {
			key, t.negated = strings.CutPrefix(key, "!")
		}
		t.key, t.value, t.anyValue = strings.TrimSpace(key), strings.TrimSpace(value), !compares
		if err := (Labels{t.key: t.value}).Check(); err != nil || len(s) == maxTerms {
			return nil, fmt.Errorf("invalid selector %.200q: use up to %d of KEY=VALUE, KEY!=VALUE, KEY and !KEY, separated by commas", text, maxTerms)
		}
		s = append(s, t)
	}
	if !s.Overlaps(nil) {
		return nil, fmt.Errorf("no node can match the selector %q: all its terms must hold", text)
	}
	slices.SortFunc(s, func(a, b term) int { return strings.Compare(a.String(), b.String()) })
	return slices.Compact(s), nil
}

func (t term) String() string {
	switch {
	case t.anyValue && t.negated:
		return "!" + t.key
	case t.anyValue:
		return t.key
	case t.negated:
		return t.key + "!=" + t.value
	}
	return t.key + "=" + t.value
}

func (s Selector) String() string {
	return strings.Join(lists.Map(s, term.String), ",")
}

// MarshalText implements encoding.TextMarshaler.
func (s Selector) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Selector) UnmarshalText(text []byte) (err error) {
	*s, err = ParseSelector(string(text))
	return err
}

// Matches reports whether a node with these labels is chosen.
func (s Selector) Matches(labels Labels) bool {
	return !slices.ContainsFunc(s, func(t term) bool {
		value, has := labels[t.key]
		valueMatches := t.anyValue || value == t.value
		return (has && valueMatches) == t.negated
	})
}

// Overlaps reports whether some labels, which no node need have yet, match both selectors.
func (s Selector) Overlaps(other Selector) bool {
	both, labels := slices.Concat(s, other), Labels{}
	for _, t := range both {
		if _, has := labels[t.key]; !t.negated && !t.anyValue {
			labels[t.key] = t.value
		} else if !t.negated && !has {
			labels[t.key] = "*" // equals no valid value
		}
	}
	return both.Matches(labels)
}

// Covers reports whether s chooses every node that another selector does, because it has no term that the other lacks.
func (s Selector) Covers(other Selector) bool {
	return !slices.ContainsFunc(s, func(t term) bool { return !slices.Contains(other, t) })
}
