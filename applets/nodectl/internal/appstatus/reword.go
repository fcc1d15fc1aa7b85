package appstatus

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

var groupCommand = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`'nodectl group \w[^']*'`) })

// Reword puts a message about an application into appctl's words. The nodes, of any release, and the code that
// appctl shares with nodectl speak of a group, and advise the verbs of `nodectl group`.
func Reword(text, name string) string {
	text = groupCommand().ReplaceAllStringFunc(text, func(quoted string) string {
		return rewordCommand(strings.ReplaceAll(quoted, " GROUP ", " "+name+" "))
	})
	text = strings.NewReplacer("'nodectl exec'", "'appctl exec'", "set a corrected revision", "deploy a corrected revision", "the next 'set'", "the next deploy").Replace(text)
	if name == "" {
		return text
	}
	own := regexp.QuoteMeta(name)
	text = regexp.MustCompile(`(^|\s)group (`+own+`)($|[\s,:;])`).ReplaceAllString(text, "$1$2$3")
	return regexp.MustCompile(`'nodectl (logs|restart)(?: --container)? (`+own+`)-([\w.-]+)-\d+'`).ReplaceAllString(text, "'appctl $1 -p $2 $3'")
}

// rewordCommand leaves a command as it is if appctl cannot do the same.
func rewordCommand(quoted string) string {
	verbs := map[string]string{
		"set": "deploy", "delete": "rm", "list": "ls", "status": "status", "history": "history", "rollback": "rollback",
		"move": "move", "backup": "backup", "snapshots": "snapshots", "restore": "restore", "run-job": "run-job",
	}
	words := strings.Fields(strings.TrimPrefix(strings.Trim(quoted, "'"), "nodectl group "))
	verb, operands := verbs[words[0]], words[1:]
	if verb == "" || slices.Contains(operands, "--wait") {
		return quoted
	}
	if len(operands) > 0 {
		verb += " -p " + strings.Join(operands, " ")
	}
	return "'appctl " + verb + "'"
}
