// Package lscpu is the applet lscpu.
package lscpu

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/applets/internal/columns"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Main describes the CPUs, in a summary or one by one.
func Main(c *cli.Call) error {
	var asJSON, inBytes, online bool
	var parsable, extended string
	list := func(names *string, all string) func(string) error {
		return func(text string) error {
			*names = cmp.Or(strings.TrimPrefix(text, "="), all)
			return nil
		}
	}
	o := c.Options("", "lscpu\nlscpu -p=CORE,SOCKET")
	o.Flag(&asJSON, 'J', "json", "print the summary as JSON")
	o.Flag(&inBytes, 'B', "bytes", "print sizes in bytes")
	o.Func(list(&parsable, "CPU,Core,Socket,Node"), 'p', "parse", "[COLUMNS]", "list CPU, CORE, SOCKET and NODE, separated by commas")
	o.Func(list(&extended, "CPU,NODE,SOCKET,CORE,ONLINE"), 'e', "extended", "[COLUMNS]", "list them as a table")
	o.Flag(&online, 'b', "online", "list only the CPUs that are online (always on)")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if len(operands) > 0 {
		return cli.Usagef("expected no operands")
	}
	if asJSON && parsable+extended != "" || parsable != "" && extended != "" {
		return cli.Usagef("expected only one of -J, -p and -e")
	}
	h := host{os.DirFS("/")}
	cpus := h.cpus()
	if len(cpus) == 0 {
		return errors.New("cannot find a CPU in /" + cpuDir)
	}
	if parsable+extended != "" {
		return printList(c.Out, cpus, columns.Options{Names: parsable + extended, Raw: parsable != "", NoHeadings: parsable != ""})
	}
	fields := h.summary(cpus, inBytes)
	if asJSON {
		encoder := json.NewEncoder(c.Out)
		encoder.SetIndent("", "   ")
		return encoder.Encode(map[string][]field{"lscpu": fields})
	}
	width := 0
	for _, f := range fields {
		width = max(width, len(f.Name))
	}
	for _, f := range fields {
		_, err = fmt.Fprintf(c.Out, "%-*s %s\n", width, f.Name, f.Data)
	}
	return err
}

func printList(out io.Writer, cpus []cpu, o columns.Options) error {
	var headings []columns.Column
	for _, name := range []string{"CPU", "CORE", "SOCKET", "NODE", "ONLINE"} {
		headings = append(headings, columns.Column{Name: name, Right: true})
	}
	rows := lists.Map(cpus, func(c cpu) []string {
		return []string{strconv.Itoa(c.number), strconv.Itoa(c.core), strconv.Itoa(c.socket), c.node, "yes"}
	})
	if !o.Raw {
		return o.Print(out, headings, rows)
	}
	var table strings.Builder
	if err := o.Print(&table, headings, rows); err != nil {
		return err
	}
	_, err := fmt.Fprintf(out, "# %s\n%s", o.Names, strings.NewReplacer(" ", ",", "yes", "Y").Replace(table.String()))
	return err
}
