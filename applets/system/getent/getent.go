// Package getent is the applet getent.
package getent

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

const exitNotFound = 2

// An entry is a line of output, and the keys that find it.
type entry struct {
	line string
	keys []string
}

// Main prints entries of the system's databases.
func Main(c *cli.Call) error {
	o := c.Options("DATABASE [KEY...]", "getent passwd core\ngetent hosts example.com")
	o.Explain("DATABASE", "passwd, group, shadow, gshadow, services, protocols, hosts, ahosts, ahostsv4 or ahostsv6")
	args, err := o.Parse()
	if err != nil {
		return err
	}
	if len(args) == 0 { // not a usage error, whose exit code means "not found" here
		return errors.New("missing database; see 'getent --help'")
	}
	database, keys := args[0], args[1:]
	entries, err := read(database)
	if err != nil {
		return err
	}
	var out strings.Builder
	if len(keys) == 0 {
		for _, e := range entries {
			out.WriteString(e.line)
		}
	}
	code := cli.ExitOK
	for _, key := range keys {
		found := ""
		if strings.Contains(database, "hosts") {
			found = lookupHost(database, key, entries)
		} else if i := slices.IndexFunc(entries, func(e entry) bool { return slices.Contains(e.keys, key) }); i >= 0 {
			found = entries[i].line
		}
		if out.WriteString(found); found == "" {
			code = exitNotFound
		}
	}
	_, err = c.Out.WriteString(out.String())
	return cmp.Or(err, cli.Exit(code))
}

// read returns the entries of a file in /etc. One that is missing or secret has none.
func read(database string) ([]entry, error) {
	parse := networkEntry
	switch database {
	case "passwd", "group", "shadow", "gshadow":
		parse = accountEntry
	case "hosts", "ahosts", "ahostsv4", "ahostsv6":
		database = "hosts"
	case "services", "protocols":
	default:
		return nil, fmt.Errorf("unknown database %q; 'getent --help' lists them", database)
	}
	text, err := os.ReadFile("/etc/" + database)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
		return nil, cli.Cannot("read", "/etc/"+database, err)
	}
	var entries []entry
	for line := range strings.Lines(string(text)) {
		if e := parse(database, strings.TrimSpace(line)); e.keys != nil {
			entries = append(entries, e)
		}
	}
	return entries, nil
}

func accountEntry(database, line string) entry {
	switch fields := strings.Split(line, ":"); {
	case len(fields) < 3 || line[0] == '#':
		return entry{}
	case strings.HasSuffix(database, "shadow"):
		return entry{line + "\n", fields[:1]}
	default:
		return entry{line + "\n", []string{fields[0], fields[2]}}
	}
}

func networkEntry(database, line string) entry {
	line, _, _ = strings.Cut(line, "#")
	fields, width := strings.Fields(line), 21
	if len(fields) < 2 {
		return entry{}
	}
	if database == "hosts" {
		width = 15
	}
	e := entry{fmt.Sprintf("%-*s %s\n", width, fields[0], strings.Join(fields[1:], " ")), fields}
	if port, protocol, ok := strings.Cut(fields[1], "/"); ok {
		e.keys[1] = port
		for _, key := range fields {
			e.keys = append(e.keys, key+"/"+protocol)
		}
	}
	return e
}
