package quadlet

import (
	"fmt"
	"slices"
	"strings"
)

// A FileError says why a file makes no service. Convert joins one for each such file.
type FileError struct {
	Path string
	Err  error
}

func (e FileError) Error() string {
	return fmt.Sprintf("cannot generate a service from %s: %v", e.Path, e.Err)
}

func (e FileError) Unwrap() error { return e.Err }

// A MissingError is about a file that another names, such as lan.network, and that is not among those converted.
type MissingError struct{ Name string }

func (e MissingError) Error() string { return "cannot find " + e.Name }

// checkAssignments warns of a value with a space and no quotes: in Environment=A=b c, the
// variable A is "b", and c is another.
func (d *draft) checkAssignments(k kind) {
	for _, l := range d.lines {
		if l.section != k.section || !slices.Contains([]string{"Environment", "Label", "Annotation", "Sysctl"}, l.key) {
			continue
		}
		words, _ := split(l.value) // the option reports the error
		for i, word := range words {
			if i > 0 && !strings.Contains(word, "=") && strings.Contains(words[i-1], "=") {
				name, _, _ := strings.Cut(words[i-1], "=")
				d.warn(`%s: the value of %s ends at the first space; put the assignment in quotes, as in %s="%s=a b"`, d.position(l), name, l.key, name)
				break
			}
		}
		if l.key == "Label" && strings.Contains(l.value, "io.containers.autoupdate=") && !strings.Contains(l.value, "autoupdate=disabled") {
			d.warn("%s: nothing reads the label io.containers.autoupdate; Pull=newer updates the image at each start", d.position(l))
		}
	}
}
