package composefile

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
)

// asTyped returns the spelling of a key's value that YAML has taken for a number, a date or a boolean: 012345 is not 5349.
// text is the value as YAML would write it.
func (r *reader) asTyped(key string, value any, text string) (string, error) {
	if _, isText := value.(string); isText || value == nil {
		return text, nil
	}
	spellings := map[string]bool{}
	for _, e := range r.sources.entries() {
		var read any
		if e.key == key && e.value.Decode(&read) == nil && reflect.DeepEqual(read, value) {
			spellings[e.value.Value] = true
		}
	}
	if len(spellings) != 1 {
		return "", fmt.Errorf("put the value of %s in quotes, because YAML does not read it as text", key)
	}
	return slices.Collect(maps.Keys(spellings))[0], nil
}
