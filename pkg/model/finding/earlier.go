package finding

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/corebox-os/corebox/pkg/model/advice"
)

// This file is the only one that parses messages. Releases up to 0.6.0 have only text, in the words of nodectl. Their
// nodes still publish it, and the records in the store keep that format so that those nodes can read them.

// FromEarlierNode reads the problems and warnings of a node that publishes no findings. services has all services of the
// cluster, each with its Container if that has a name of its own and the caller knows it.
func FromEarlierNode(problems []string, warnings map[string]string, services []Subject) (all []Finding) {
	for _, line := range problems {
		topic, text, _ := strings.Cut(line, ": ")
		all = append(all, fromTopic(topic, text, services))
	}
	return append(all, FromWarnings(warnings, "")...)
}

// FromWarnings reads warnings by topic. They are about an application, or about a node if its name is empty.
func FromWarnings(texts map[string]string, application string) (all []Finding) {
	for _, topic := range slices.Sorted(maps.Keys(texts)) {
		f := fromTopic(topic, texts[topic], nil)
		if application != "" {
			f = f.WithStoredText(texts[topic], application)
		}
		f.Severity = Warning
		all = append(all, f)
	}
	return all
}

func fromTopic(topic, text string, services []Subject) Finding {
	f := New(topic, text)
	f.findSubject(services)
	f = f.WithStoredText(text, f.Application)
	f.Remedy.Next = f.Remedy.lastComplete()
	switch f.Kind {
	case Workload:
		if predicate, isPredicate := strings.CutPrefix(f.Cause, "it "); isPredicate {
			f.Who, f.Cause = "it", predicate
		}
	case Backup, Job: // their texts may quote a container, which must not choose a command
		hasFailed := strings.HasPrefix(text, "the last run has failed")
		f = f.OfRun(hasFailed, strings.HasSuffix(text, " was missed"))
	case Disk:
		_, _ = fmt.Sscanf(strings.TrimPrefix(text, "it is "), "over %d", &f.Stage) // the percentage, if it has one
	case Image:
		f.HasFailedImage = strings.Contains(text, "is not tried again")
	case Health:
		f.Checks = strings.Split(text, ", ")
	case "update check": // a channel's outage may pass by itself, but not its expiry
		f.MayPass = !strings.Contains(text, "expired")
	}
	f.Hides = map[string][]Scope{
		"workloads": {{Kind: Workload}}, "further workloads": {{Kind: Workload}}, "workloads failed": {{Kind: Workload}},
		"further jobs and backups":       {{Kind: Job}, {Kind: Backup}},
		"further services and templates": {{Kind: Check}, {Kind: Template}, {Kind: Lock}},
		"its status is unreadable":       {{}},
	}[topic]
	return f
}

func (f *Finding) findSubject(services []Subject) {
	name := f.Name
	switch f.Kind {
	case Backup, Job, Data:
		f.Application, f.Service, _ = strings.Cut(name, "/")
		return
	case Domain:
		f.Domain = name
		return
	case Check: // NAME (CONTAINER:PORT)
		_, name, _ = strings.Cut(name, " (")
		name, _, _ = strings.Cut(name, ":")
	case Workload:
	default:
		return
	}
	if application, service, isService := strings.Cut(name, "/"); isService {
		f.Application, f.Service = application, service
		return
	}
	f.Container = name
	stem := strings.TrimRight(name, "0123456789")
	for _, s := range services {
		if stem == s.Application+"-"+s.Service+"-" || name != "" && name == s.Container {
			f.Application, f.Service = s.Application, s.Service
			return
		}
	}
	f.IsAmbiguous = !strings.HasSuffix(stem, "-") && !strings.HasSuffix(name, ".service")
}

var quotedCommand = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`'((?:sudo|df|\w+ctl)(?: [^' ]+)+)'`) })

// WithStoredText returns the finding with the cause and the advice of a text from the store. If that is about an
// application, the advice is appctl's. The text does not choose the next command, because it may quote a container.
func (f Finding) WithStoredText(text, application string) Finding {
	if application != "" {
		f.Application, text = application, Reword(text, application)
	}
	f.Cause, f.Remedy = text, Remedy{}
	matches := quotedCommand().FindAllStringSubmatchIndex(text, -1)
	if len(matches) == 0 {
		return f
	}
	end := matches[0][0]
	if clause := strings.LastIndex(text[:end], "; "); clause >= 0 {
		end = clause
	}
	f.Cause = text[:end]
	for _, m := range matches {
		f.Remedy.Advice = append(f.Remedy.Advice, Phrase{text[end:m[0]], parseCommand(text[m[2]:m[3]])})
		end = m[1]
	}
	if end < len(text) {
		f.Remedy.Advice = append(f.Remedy.Advice, Phrase{Text: text[end:]})
	}
	return f
}

// parseCommand takes at least two words.
func parseCommand(line string) Command {
	words := strings.Split(line, " ")
	c := command(words[0], words[1], "", words[2:])
	if c.Program == "appctl" && len(c.Args) > 1 && c.Args[0] == "-p" {
		c.Application, c.Args = c.Args[1], c.Args[2:]
	}
	return c
}

// incompleteCommand matches a command that has a placeholder, or lacks its operand.
var incompleteCommand = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\b(URL|NODE|NAME|FILE|LABELS|TOKEN|TIME|ADDRESS|VALUE|SERVICE)\b|^appctl status$| (set|remove|label|--keep-value)$`)
})

// clusterCommand matches the commands that take an operator's credentials, which root on most nodes lacks.
var clusterCommand = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^appctl |^nodectl (credentials|demote|group|label|locks|logs|nodes|notify|ps|remove|restart|secret|ticket|upgrade)\b`)
})

// lastComplete prefers the last command, because a node's advice follows what it quotes.
func (r Remedy) lastComplete() Command {
	for _, p := range slices.Backward(r.Advice) {
		line := strings.TrimPrefix(p.Command.Line(advice.Words{}), "sudo ")
		switch {
		case p.Command.Program == "", incompleteCommand().MatchString(line):
		case clusterCommand().MatchString(line):
			return parseCommand(line)
		default:
			return parseCommand("sudo " + line)
		}
	}
	return Command{}
}

var groupCommand = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`'nodectl group \w[^']*'`) })

// Reword puts a text about an application into appctl's words. Earlier releases speak of a group, and advise the verbs
// of `nodectl group`.
func Reword(text, name string) string {
	text = groupCommand().ReplaceAllStringFunc(text, func(quoted string) string {
		return rewordCommand(strings.ReplaceAll(quoted, " GROUP ", " "+name+" "))
	})
	text = strings.NewReplacer("'nodectl exec'", "'appctl exec'", "set a corrected revision", "deploy a corrected revision", "the next 'set'", "the next deploy").Replace(text)
	if name == "" || !strings.Contains(text, name) { // an idle node comes here for each schedule, and need not compile anything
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
