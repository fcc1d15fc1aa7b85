//go:build full

package damage

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

const (
	keyCount  = 200
	fillCount = 40
	prefix    = "/k/"
)

func keyName(key int) string { return fmt.Sprintf("%s%03d", prefix, key%keyCount) }

// A write sets a key, or deletes it if the value is empty.
type write struct {
	key, value string
	revision   int64 // 0 if it is not known whether the write happened
}

// A model is all writes, in order. There is one client, so they do not overlap.
type model struct {
	writes    []write
	serial    uint64
	compacted int64
}

// newValue returns one that no other write has, and that does not compress away.
func (m *model) newValue(size int) string {
	m.serial++
	noise := make([]byte, size/2)
	_, _ = rand.NewChaCha8([32]byte{byte(m.serial), byte(m.serial >> 8)}).Read(noise) // it never fails
	return fmt.Sprint("value-", m.serial, "-", hex.EncodeToString(noise))
}

// possible returns what a key may hold at a revision, or now if that is 0. The first is what was
// acknowledged last.
func (m *model) possible(key string, revision int64) []string {
	values := []string{""}
	for _, w := range m.writes {
		switch {
		case w.key != key:
		case w.revision == 0:
			values = append(values, w.value)
		case revision == 0 || w.revision <= revision:
			values = []string{w.value}
		default:
			return values
		}
	}
	return values
}

func (m *model) revision() (newest int64) {
	for _, w := range m.writes {
		newest = max(newest, w.revision)
	}
	return newest
}

func (m *model) check(key, got string, revision int64) error {
	if want := m.possible(key, revision); !slices.Contains(want, got) {
		return fmt.Errorf("%s is %s, and must be %s", key, brief(got), brief(want...))
	}
	return nil
}

// checkAll compares the whole store, except for the keys that were named as lost.
func (m *model) checkAll(got map[string]string, revision int64, lost []string) error {
	for key := range keyCount {
		if name := keyName(key); !slices.Contains(lost, name) {
			if err := m.check(name, got[name], revision); err != nil {
				return err
			}
		}
	}
	for key := range got {
		if !slices.ContainsFunc(m.writes, func(w write) bool { return w.key == key }) {
			return fmt.Errorf("nobody has written %q", key)
		}
	}
	return nil
}

// restart makes a store's content all that is known.
func (m *model) restart(content map[string]string) {
	m.writes, m.compacted = nil, 0
	for key, value := range content {
		m.writes = append(m.writes, write{key, value, 1})
	}
}

func brief(values ...string) string {
	var short []string
	for _, value := range values {
		short = append(short, fmt.Sprintf("%.16q", value))
	}
	return strings.Join(short, " or ")
}
