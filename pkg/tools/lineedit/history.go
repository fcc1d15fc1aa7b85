package lineedit

import (
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// Remembered is how many lines a history file keeps.
const Remembered = 1000

// Remember puts a line at the end of a history, where it then stands only once. Empty
// lines and those that begin with a blank are not for remembering.
func Remember(history []string, line string) []string {
	if strings.TrimSpace(line) == "" || line[0] == ' ' {
		return history
	}
	history = slices.DeleteFunc(slices.Clone(history), func(old string) bool { return old == line })
	history = append(history, line)
	return history[max(0, len(history)-Remembered):]
}

// ReadHistory reads a history file. One that is not there is empty.
func ReadHistory(path string) []string {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	var history []string
	seen := map[string]bool{}
	lines := strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
	for _, line := range slices.Backward(lines) {
		if line != "" && !seen[line] && len(history) < Remembered {
			history = append(history, line)
			seen[line] = true
		}
	}
	slices.Reverse(history)
	return history
}

// AppendHistory adds a line to a history file at once, so that nothing is lost with the
// connection. Shells that run at the same time each add theirs.
func AppendHistory(path, line string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteString(line + "\n")
	return err
}

// TidyHistory drops what a history file holds twice or has no room for. Nobody but its
// owner may read it.
func TidyHistory(path string) error {
	history := ReadHistory(path)
	if len(history) == 0 {
		return nil
	}
	return atomicfile.Write(path, []byte(strings.Join(history, "\n")+"\n"), 0o600)
}
