package boot

import (
	"errors"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/verity"
)

// Options is what the kernel's command line says to init.
type Options struct {
	Root  verity.Hash // roothash=: which slot to boot
	Dev   bool        // corebox.dev: a development image, which may open a shell
	Break string      // corebox.break[=STEP]: open one before this step, and when one fails

	Rescue bool // corebox.rescue: a rescue boot
}

// ParseOptions reads a command line. Where a word comes twice, the last one counts, as it
// does for the kernel.
func ParseOptions(commandLine string) (Options, error) {
	var o Options
	var err error
	found := false
	for _, word := range words(commandLine) {
		name, value, _ := strings.Cut(word, "=")
		switch name {
		case "roothash":
			found = true
			o.Root, err = verity.ParseHash(value)
		case "corebox.dev":
			o.Dev = true
		case "corebox.rescue":
			o.Rescue = !slices.Contains([]string{"0", "no", "off", "false"}, value)
		case "corebox.break":
			if o.Break = value; value == "" {
				o.Break = "switch"
			}
		}
	}
	if !found {
		err = errors.New("cannot choose a slot: the kernel command line has no roothash=")
	}
	return o, err
}

// words splits at spaces that are not between double quotes, which are dropped.
func words(line string) []string {
	quoted := false
	fields := strings.FieldsFunc(line, func(r rune) bool {
		if r == '"' {
			quoted = !quoted
		}
		return !quoted && (r == ' ' || r == '\t' || r == '\n')
	})
	for i, f := range fields {
		fields[i] = strings.ReplaceAll(f, `"`, "")
	}
	return fields
}
