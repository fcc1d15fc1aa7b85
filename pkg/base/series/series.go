// Package series writes lists of names for messages.
package series

import (
	"fmt"
	"strings"
)

// Brief joins up to most names, and counts the rest: "a, b and 3 more".
func Brief(names []string, most int, separator string) string {
	if len(names) <= most {
		return strings.Join(names, separator)
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], separator), len(names)-most)
}
