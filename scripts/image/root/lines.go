package root

import (
	"fmt"
	"os"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/arch"
)

// ReadLines returns the lines of a list that apply to an architecture, without comments. A
// line that ends in an architecture in brackets, as in "kvm_intel [x86-64]", is for that one
// alone.
func ReadLines(name string, a arch.Arch) ([]string, error) {
	all, err := readLines(name, a)
	var lines []string
	for _, l := range all {
		if l.applies {
			lines = append(lines, l.text)
		}
	}
	return lines, err
}

// A listLine is a line that is neither empty nor a comment.
type listLine struct {
	text              string // without the architecture and surrounding space
	indented, applies bool
}

func readLines(name string, a arch.Arch) ([]listLine, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	var lines []listLine
	for line := range strings.Lines(strings.ReplaceAll(strings.TrimPrefix(string(text), byteOrderMark), "\r", "\n")) {
		line, _, _ = strings.Cut(line, "#")
		if strings.TrimSpace(line) == "" {
			continue
		}
		entry, applies, err := cutArch(strings.TrimSpace(line), a)
		if err != nil {
			return nil, fmt.Errorf("cannot read %q in %s: %w", strings.TrimSpace(line), name, err)
		}
		lines = append(lines, listLine{text: entry, indented: line[0] == ' ' || line[0] == '\t', applies: applies})
	}
	return lines, nil
}

// cutArch takes the architecture off a line.
func cutArch(line string, a arch.Arch) (entry string, applies bool, err error) {
	words := strings.Fields(line)
	last := words[len(words)-1]
	bracketed := strings.HasPrefix(last, "[") && strings.HasSuffix(last, "]")
	if len(words) == 1 || !bracketed {
		return line, true, nil
	}
	only, err := arch.Parse(last[1 : len(last)-1])
	return strings.TrimSpace(strings.TrimSuffix(line, last)), only == a, err
}
