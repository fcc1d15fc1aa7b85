package privateport

import (
	"fmt"
	"slices"
	"strings"
)

// DetoursLabel has a container's detours, separated by spaces.
const DetoursLabel = "io.corebox.group.ports"

// A Detour leads a container's connections to a port of the cluster's nodes to another port there. That is how a
// group reaches its private port when another group has the number.
type Detour struct {
	From, To uint16
	Protocol string // tcp or udp
}

const detourFormat = "%d-%d-%s"

// String is valid as a DNS label.
func (d Detour) String() string { return fmt.Sprintf(detourFormat, d.From, d.To, d.Protocol) }

// ParseDetours leaves out what it cannot read.
func ParseDetours(text string) (all []Detour) {
	for word := range strings.FieldsSeq(text) {
		var d Detour
		_, err := fmt.Sscanf(word, detourFormat, &d.From, &d.To, &d.Protocol)
		if err == nil && slices.Contains([]string{"tcp", "udp"}, d.Protocol) {
			all = append(all, d)
		}
	}
	return all
}
