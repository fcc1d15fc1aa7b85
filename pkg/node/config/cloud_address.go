package config

import (
	"regexp"
	"strings"
)

// substitute replaces the address variables in all values; a backslash escapes one.
func (c cloud) substitute(root *node) {
	variables := regexp.MustCompile(`\\?\$(private|public)_ipv[46]\b`)
	walk(root, func(n *node) {
		n.Text = variables.ReplaceAllStringFunc(n.Text, func(variable string) string {
			escaped, v6 := variable[0] == '\\', strings.HasSuffix(variable, "6")
			switch {
			case v6 && !c.coreOS:
			case escaped:
				return variable[1:]
			case v6:
				c.refuse(n, "$private_ipv6 and $public_ipv6; write the address")
			default:
				return c.address(n, variable == "$public_ipv4")
			}
			return variable
		})
	})
}

func walk(n *node, visit func(*node)) {
	visit(n)
	for _, child := range n.Children {
		walk(child, visit)
	}
}

// placeholder stands in for the node's address in an offline check.
const placeholder = "192.0.2.1"

func (c cloud) address(n *node, public bool) string {
	if c.Address != nil && !c.Failed() {
		address, err := c.Address(public)
		if err == nil {
			return address
		}
		c.Errorf(n.At, "cannot find the node's address: %v", err)
	}
	return placeholder
}
