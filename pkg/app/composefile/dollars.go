package composefile

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/types"
)

// In a file of variables, ADMIN=pa$sword123 refers to a variable. Compose cuts the value to "pa", and prints the rest in a
// warning. This file keeps such names out of all messages, and refuses a project that uses such a value.

// cutMark stands for a bare $NAME that is not set, while a file is parsed. No variable of a process can have it.
const cutMark = "\x00cut\x00"

// An assignment is a variable with its value, because several files may give it different values.
type assignment struct{ variable, value string }

// dollars is what the files of variables have shown of such references.
type dollars struct {
	unset map[string]bool       // the names, each of which may be a part of a password
	cut   map[assignment]string // the file that each is from
}

// marking returns a lookup for a text. It gives cutMark for an unset name that the text has only without braces.
func (d dollars) marking(text string, lookup dotenv.LookupFn) dotenv.LookupFn {
	text = regexp.MustCompile(`(?m)^[ \t]*#.*`).ReplaceAllString(text, "") // a comment may name a variable in any way
	isBare := map[string]bool{}
	for _, match := range regexp.MustCompile(`\$(\{?)([_a-zA-Z]\w*)`).FindAllStringSubmatch(text, -1) {
		braces, name := match[1], match[2]
		wasBare, isKnown := isBare[name]
		isBare[name] = braces == "" && (wasBare || !isKnown)
	}
	return func(name string) (string, bool) {
		value, found := lookup(name)
		switch {
		case !found && isBare[name]:
			d.unset[name] = true
			return cutMark, true
		case found && d.cut[assignment{name, value}] != "": // so a value that is made from it is cut too
			return value + cutMark, true
		}
		return value, found
	}
}

// unmark gives the variables the values that they have under Compose, and notes which are cut.
func (d dollars) unmark(file string, variables types.Mapping) {
	for variable, value := range variables {
		if strings.Contains(value, cutMark) {
			variables[variable] = strings.ReplaceAll(value, cutMark, "")
			d.cut[assignment{variable, variables[variable]}] = file
		}
	}
}

// check refuses a value that is cut.
func (d dollars) check(variable, value string) error {
	file := d.cut[assignment{variable, value}]
	if file == "" {
		return nil
	}
	const format = "%s: the value of %s has a $ before a name that is no variable, and would lose that part; to keep it, put the value in single quotes; " +
		"if a database has got the shortened password already, delete that part; for a variable that may be unset, write ${NAME:-}"
	return fmt.Errorf(format, file, variable)
}

// checkAll is check for each variable.
func (d dollars) checkAll(variables map[string]string) (err error) {
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		err = cmp.Or(err, d.check(name, variables[name]))
	}
	return err
}

// givesAway reports whether a warning of Compose quotes such a name.
func (d dollars) givesAway(warning string) bool {
	rest, _ := strings.CutPrefix(warning, `The "`)
	name, _, isAboutName := strings.Cut(rest, `" variable is not set`)
	return isAboutName && d.unset[name]
}
