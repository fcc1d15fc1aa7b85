// Package hostname is the applet hostname.
package hostname

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main prints or sets the name of this machine.
func Main(c *cli.Call) error {
	var short, full, domain, addresses bool
	file := ""
	o := c.Options("[NAME]", "hostname\nhostname -I\nhostname node1.example.org")
	o.Flag(&short, 's', "short", "short name, up to the first dot")
	o.Flag(&full, 'f', "fqdn", "fully qualified name, from /etc/hosts")
	o.Flag(&domain, 'd', "domain", "only the domain")
	o.Flag(&addresses, 'I', "all-ip-addresses", "all addresses except loopback and link-local")
	o.Value(&file, 'F', "file", "FILE", "read the new hostname from a file")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if file != "" {
		text, err := os.ReadFile(file)
		if err != nil {
			return cli.Cannot("read", file, err)
		}
		operands = append(operands, firstName(string(text)))
	}
	switch {
	case len(operands) > 1:
		return cli.Usagef("expected at most one name")
	case len(operands) == 1:
		return set(operands[0])
	case addresses:
		all, err := addressesOf()
		if err != nil {
			return cli.Cannot("list", "addresses", err)
		}
		fmt.Fprintln(c.Out, strings.Join(all, " "))
		return nil
	}
	name, err := os.Hostname()
	if err != nil {
		return cli.Cannot("query", "the kernel", err)
	}
	if full || domain {
		hosts, err := os.ReadFile("/etc/hosts")
		if err != nil && !os.IsNotExist(err) {
			return cli.Cannot("read", "/etc/hosts", err)
		}
		name = qualify(name, string(hosts))
	}
	first, rest, _ := strings.Cut(name, ".")
	switch {
	case short:
		name = first
	case domain:
		name = rest
	}
	fmt.Fprintln(c.Out, name)
	return nil
}

func set(name string) error {
	if name == "" || len(name) > 64 || strings.ContainsFunc(name, func(r rune) bool {
		return r != '-' && r != '.' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
	}) {
		return cli.Usagef("invalid hostname %q: use at most 64 letters, digits, dashes and dots", name)
	}
	if err := unix.Sethostname([]byte(name)); err != nil {
		return cli.Cannot("set the hostname to", name, err)
	}
	return nil
}

// firstName skips the comments of hostname(5).
func firstName(text string) string {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			return line
		}
	}
	return ""
}

// qualify looks in hosts(5) for the first name of the line that name stands in.
func qualify(name, hosts string) string {
	for line := range strings.Lines(hosts) {
		line, _, _ = strings.Cut(line, "#")
		f := strings.Fields(line)
		if len(f) > 1 && slices.Contains(f[1:], name) && strings.Contains(f[1], ".") {
			return f[1]
		}
	}
	return name
}
