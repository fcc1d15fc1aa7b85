// Package sudoers finds the lines of sudoers(5) that give a user or a group everything
// without a password. It knows no aliases or IDs: become.IsAdministrator asks the whole policy.
package sudoers

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
)

// A Rule is a line other than a comment, an include or a Defaults line.
type Rule struct {
	Text     string
	Subjects []string // users, %groups or ALL
	Full     bool     // it has the form SUBJECT ALL=(ALL) NOPASSWD: ALL
}

var (
	comma = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\s*,\s*`) })
	full  = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^[\w%.,$-]+\s+ALL\s*=\s*(\(\s*(ALL|root)\s*(:\s*(ALL|root)\s*)?\)\s*)?NOPASSWD\s*:\s*ALL$`)
	})
)

// Parse returns the rules of a file, and its Defaults and include lines, which have no effect.
func Parse(text string) (rules []Rule, unused []string) {
	for line := range strings.Lines(strings.ReplaceAll(text, "\\\n", " ")) {
		line = uncomment(strings.TrimSpace(line))
		switch line = comma().ReplaceAllString(strings.TrimSpace(line), ","); {
		case line == "", line == "@includedir /etc/sudoers.d":
		case strings.HasPrefix(line, "Defaults"), strings.HasPrefix(line, "@include"):
			unused = append(unused, line)
		default:
			rules = append(rules, Rule{line, strings.Split(strings.Fields(line)[0], ","), full().MatchString(line)})
		}
	}
	return rules, unused
}

// uncomment keeps what only looks like a comment: #include, and a user ID such as #1000.
func uncomment(line string) string {
	if rest, ok := strings.CutPrefix(line, "#include"); ok && strings.IndexAny(strings.TrimPrefix(rest, "dir"), " \t") == 0 {
		line = "@include" + rest
	}
	from := 0
	if len(line) > 1 && line[0] == '#' && line[1] >= '0' && line[1] <= '9' {
		from = 1
	}
	text, _, _ := strings.Cut(line[from:], "#")
	return line[:from] + text
}

// Skipped reports whether sudo passes over a file of this name in sudoers.d.
func Skipped(name string) bool { return strings.Contains(name, ".") || strings.HasSuffix(name, "~") }

// Allows reports whether etc/sudoers and etc/sudoers.d below root give a user everything.
// The last rule that names the user decides, so a restriction that cannot be honoured
// denies. Files that anybody but root can write do not count.
func Allows(root fs.FS, user string, inGroup func(string) bool) bool {
	files := []string{"etc/sudoers"}
	entries, _ := fs.ReadDir(root, "etc/sudoers.d") // optional
	for _, entry := range entries {
		if !Skipped(entry.Name()) {
			files = append(files, "etc/sudoers.d/"+entry.Name())
		}
	}
	names := func(subject string) bool {
		group, isGroup := strings.CutPrefix(subject, "%")
		return subject == "ALL" || subject == user || isGroup && inGroup(group)
	}
	allowed := false
	for _, file := range files {
		if info, err := fs.Stat(root, file); err != nil || !trusted(info) {
			continue
		}
		text, err := fs.ReadFile(root, file)
		if err != nil {
			return false
		}
		rules, _ := Parse(string(text))
		for _, rule := range rules {
			if slices.ContainsFunc(rule.Subjects, names) {
				allowed = rule.Full
			}
		}
	}
	return allowed
}

// trusted also accepts a file of this process's own user, who has all that it could grant.
func trusted(info fs.FileInfo) bool {
	stat, known := info.Sys().(*syscall.Stat_t)
	return info.Mode().IsRegular() && info.Mode()&0o022 == 0 && (!known || stat.Uid == 0 || int(stat.Uid) == os.Geteuid())
}
