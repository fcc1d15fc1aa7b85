package overview

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/corebox-os/corebox/pkg/cluster/rollout"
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

// reworded leaves a problem as it is unless it is about an application.
func (p Problem) reworded(groups []rollout.Status) Problem {
	_, subject, _ := strings.Cut(p.Topic, " ")
	for _, g := range groups {
		for _, s := range slices.Concat(g.Target.Services, g.Stable.Services) {
			isContainer := strings.TrimRight(subject, "0123456789") == g.Name+"-"+s.Name+"-"
			if p.Group == g.Name || subject == g.Name+"/"+s.Name || isContainer {
				p.Text = Reword(p.Text, g.Name)
				p.Next = strings.Trim(Reword("'"+p.Next+"'", g.Name), "'")
				return p
			}
		}
	}
	return p
}
