package local

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The directories of the secrets that this node was given. Each has a file for each secret.
const (
	SecretsDir     = "/run/corebox/secrets"       // the values
	SecretStateDir = "/run/corebox/secrets.state" // their versions, and the restarts that are owed
)

// RemoveSecrets deletes all secrets from a node that is no longer a member.
func (r Root) RemoveSecrets() error {
	return errors.Join(os.RemoveAll(r.Path(SecretsDir)), os.RemoveAll(r.Path(SecretStateDir)))
}

// minRedacted keeps a value such as "yes" from being replaced everywhere, which would give it away.
const minRedacted = 6

// SecretRedactor returns what replaces this node's secrets in a text that a program may have
// printed them into. It looks for each line of a value, because logs split values into lines,
// and also for the form that it has between quotes.
func (r Root) SecretRedactor() *strings.Replacer {
	var lines []string
	entries, _ := os.ReadDir(r.Path(SecretsDir)) // it is missing until a secret arrives
	for _, entry := range entries {
		value, _ := os.ReadFile(filepath.Join(r.Path(SecretsDir), entry.Name())) // it may just have been deleted
		for line := range strings.Lines(string(value)) {
			line = strings.TrimSpace(line)
			if len(line) >= minRedacted {
				quoted := strconv.Quote(line)
				lines = append(lines, line, quoted[1:len(quoted)-1])
			}
		}
	}
	slices.SortFunc(lines, func(a, b string) int { return len(b) - len(a) }) // one may begin with another
	var pairs []string
	for _, line := range lines {
		pairs = append(pairs, line, "[redacted]")
	}
	return strings.NewReplacer(pairs...)
}
