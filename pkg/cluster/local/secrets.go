package local

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

// The directories of the secrets that this node was given. Each has a file for each secret.
const (
	SecretsDir        = "/run/corebox/secrets"         // the values
	SecretStateDir    = "/run/corebox/secrets.state"   // their versions, and the restarts that are owed
	EarlierSecretsDir = "/run/corebox/secrets.earlier" // the values that were replaced, which logs may still have
)

// RemoveSecrets deletes all secrets from a node that is no longer a member.
func (r Root) RemoveSecrets() error {
	return errors.Join(os.RemoveAll(r.Path(SecretsDir)), os.RemoveAll(r.Path(EarlierSecretsDir)), os.RemoveAll(r.Path(SecretStateDir)))
}

// minRedacted keeps a value such as "yes" from being replaced everywhere, which would give it away.
const minRedacted = 6

// SecretRedactor returns what replaces this node's secrets, and the variables of its Compose groups, in
// a text that a program may have printed them into. It looks for each line of a value, because logs split values into lines,
// and for what a program gets of a KEY=VALUE line.
func (r Root) SecretRedactor() *strings.Replacer {
	var lines, values []string
	for _, dir := range []string{SecretsDir, EarlierSecretsDir} { // in this order, or a value that is being replaced is missed
		entries, _ := os.ReadDir(r.Path(dir)) // it is missing until a secret arrives
		for _, entry := range entries {
			value, _ := os.ReadFile(filepath.Join(r.Path(dir), entry.Name())) // it may just have been deleted
			values = append(values, string(value))
		}
	}
	for _, l := range projectdir.Locals(string(r)) {
		values = append(values, l.Hidden()...)
	}
	for _, value := range values {
		for line := range strings.Lines(value) {
			for _, part := range secretParts(line) {
				if len(part) >= minRedacted {
					lines = append(lines, spellings(part)...)
				}
			}
		}
	}
	slices.SortFunc(lines, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) }) // one may begin with another
	var pairs []string
	for _, line := range slices.Compact(lines) {
		pairs = append(pairs, line, "[redacted]")
	}
	return strings.NewReplacer(pairs...)
}

// Redactors returns a SecretRedactor for each of many texts. That reads all services of the node, so it is made anew
// only after a secret has arrived or gone. It does NOT learn the variables of a later deploy. Any goroutine may call it.
func (r Root) Redactors() func() *strings.Replacer {
	var mu sync.Mutex
	var redactor *strings.Replacer
	var read time.Time
	return func() *strings.Replacer {
		mu.Lock()
		defer mu.Unlock()
		var changed time.Time
		if info, err := os.Stat(r.Path(SecretsDir)); err == nil {
			changed = info.ModTime()
		}
		if redactor == nil || !changed.Equal(read) {
			redactor, read = r.SecretRedactor(), changed
		}
		return redactor
	}
}

// secretParts returns a line, and the parts of it that a program may see alone. systemd, Compose
// and `--env-file` each read quotes and comments in their own way, so it returns every reading.
func secretParts(line string) []string {
	line = strings.TrimSpace(line)
	parts := []string{line, unquoted(line)} // a quoted value may have begun on an earlier line
	if _, value, assigns := strings.Cut(line, "="); assigns {
		value = strings.TrimSpace(value)
		uncommented, _, _ := strings.Cut(value, " #")
		parts = append(parts, unquoted(value), unquoted(uncommented))
	}
	for _, part := range parts {
		address, err := url.Parse(part)
		if err == nil {
			password, _ := address.User.Password()
			parts = append(parts, password)
		}
		parts = append(parts, unescaped(part))
	}
	return parts
}

func unquoted(text string) string {
	return strings.Trim(strings.TrimSpace(strings.TrimSuffix(text, `\`)), `"'`)
}

// unescaped takes the backslashes out that protect a character in an environment file.
func unescaped(text string) string {
	return strings.NewReplacer(`\\`, `\`, `\`, ``).Replace(text)
}

// spellings returns a text, and what it is between quotes, in JSON and in a URL.
func spellings(text string) []string {
	quoted := strconv.Quote(text)
	inJSON, _ := json.Marshal(text) // a string always encodes
	inURL := strings.TrimPrefix(url.UserPassword("", text).String(), ":")
	return []string{text, quoted[1 : len(quoted)-1], string(inJSON[1 : len(inJSON)-1]), inURL, url.QueryEscape(text)}
}
