package config

import (
	"regexp"
	"strings"
)

// substitute replaces the address variables in all values; a backslash escapes one. It
// reports whether a value mentions their counterparts in /etc/environment.
func (c cloud) substitute(root *node) (needsEnvironment bool) {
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
	return mentions(root, "COREOS_PRIVATE_IPV4") || mentions(root, "COREOS_PUBLIC_IPV4")
}

func walk(n *node, visit func(*node)) {
	visit(n)
	for _, child := range n.Children {
		walk(child, visit)
	}
}

func mentions(root *node, text string) (found bool) {
	walk(root, func(n *node) { found = found || strings.Contains(n.Text, text) })
	return found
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

// environment provides /etc/environment, unless the document writes its own. An address that
// the document does not use may be missing: many cloud servers have no private one.
func (c cloud) environment(root *node) {
	file := c.file(root.NewScalar("/etc/environment"))
	if file.Get("contents") != nil {
		return
	}
	text := ""
	for _, variable := range []string{"COREOS_PRIVATE_IPV4", "COREOS_PUBLIC_IPV4"} {
		public := variable == "COREOS_PUBLIC_IPV4"
		if mentions(root, variable) || c.Address == nil || c.Failed() {
			text += variable + "=" + c.address(root, public) + "\n"
		} else if address, err := c.Address(public); err == nil {
			text += variable + "=" + address + "\n"
		}
	}
	file.Append("append", inline(root, text))
}
