package shell

import (
	"cmp"
	"os"
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Complete returns what the word that ends at a byte of a line may become, and where it
// begins: programs, functions and builtins where a command stands, variables after a $,
// else files.
func (sh *Shell) Complete(line string, at int) (from int, words []string) {
	from, command := wordBefore(line[:at])
	word := line[from:at]
	if i := strings.LastIndexByte(word, '$'); i >= 0 && !strings.Contains(word[i:], "/") {
		name := strings.TrimPrefix(word[i+1:], "{")
		from = at - len(name)
		names, _ := sh.vars.all()
		return from, withPrefix(names, name)
	}
	if command && !strings.Contains(word, "/") {
		if found := withPrefix(sh.programs(), word); word != "" || len(found) > 0 {
			return from, found
		}
	}
	return from, sh.completeFile(word, command)
}

func withPrefix(names []string, prefix string) []string {
	return lists.Filter(names, func(name string) bool { return strings.HasPrefix(name, prefix) })
}

// wordBefore finds the start of the last word, and whether a command's name stands there.
func wordBefore(text string) (from int, command bool) {
	command = true
	quote := byte(0)
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case quote != 0:
			if c == quote {
				quote = 0
			}
		case c == '\'' || c == '"':
			quote = c
		case c == '\\':
			i++
		case strings.IndexByte(";|&(\n`", c) >= 0:
			from, command = i+1, true
		case c == '<' || c == '>' || c == '=':
			from, command = i+1, false
		case c == ' ' || c == '\t':
			if before := text[from:i]; before != "" {
				command = command && (syntax.IsKeyword(before) || slices.Contains([]string{"exec", "command", "time", "nohup", "env", "xargs"}, before))
			}
			from = i + 1
		}
	}
	return min(from, len(text)), command
}

// completeFile looks a name up in its folder. Names come back quoted as they must be
// typed.
func (sh *Shell) completeFile(word string, programs bool) []string {
	open := ""
	if word != "" && (word[0] == '"' || word[0] == '\'') {
		open, word = word[:1], word[1:]
	} else {
		word = unescape(word)
	}
	folder, base := path.Split(word)
	search := folder
	if rest, ok := strings.CutPrefix(folder, "~/"); ok {
		search = sh.value("HOME") + "/" + rest
	}
	search = cmp.Or(search, ".")
	entries, _ := os.ReadDir(search)
	var found []string
	for _, entry := range entries {
		name := entry.Name()
		if !strings.HasPrefix(name, base) || name[0] == '.' && !strings.HasPrefix(base, ".") {
			continue
		}
		info, err := os.Stat(search + "/" + name)
		isFolder := err == nil && info.IsDir()
		if programs && !isFolder && (err != nil || info.Mode()&0o111 == 0) {
			continue
		}
		text := folder + name
		if open == "" {
			text = escapeName(text)
		}
		if isFolder {
			text += "/"
		} else if open != "" {
			text += open
		}
		found = append(found, open+text)
	}
	return found
}

func escapeName(name string) string {
	var out strings.Builder
	for i, r := range name {
		if strings.ContainsRune(" \t\n\\'\"`$&|;()<>*?[]#!{}", r) || r == '~' && i > 0 {
			out.WriteByte('\\')
		}
		out.WriteRune(r)
	}
	return out.String()
}
