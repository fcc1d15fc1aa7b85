package run

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file writes the last lines of a failed deploy: its cause, the state of the data, and the next command.

// A postMortem is what a failed node tells only to whoever may deploy. A node may not know any of it.
type postMortem struct {
	output  project.Output
	outcome string // of a transaction
	advice  string // that follows from the output; it begins with "; "
}

// A rolloutError is the failure of a revision on a node.
type rolloutError struct {
	summary error
	postMortem
}

func (e rolloutError) Error() string { return e.summary.Error() + e.advice }

func (e rolloutError) Unwrap() error { return e.summary }

// An ending has what is known of a failed deploy or rollback.
type ending struct {
	postMortem
	words   advice.Words
	status  rollout.Status // with a Failure
	verb    plan.Verb
	hasData bool
	wayBack string // to the data from before the revision, or ""
}

// hasEnding is false for a command that has more to say after its rollout, such as a restore or a move.
func (j job) hasEnding() bool {
	isDeploy := j.Intent.Verb == plan.Deploy || j.Intent.Verb == plan.Rollback
	isAll := j.name != project.ProxyGroup && j.Former.Group == "" && !j.isStaged()
	return isDeploy && isAll && !j.Intent.Words.OfNodectl
}

func (j job) ending(status rollout.Status, found postMortem, wayBack string) ending {
	keepsData := func(s plan.Service) bool { return len(s.Data) > 0 }
	hasData := slices.ContainsFunc(slices.Concat(j.Now.Services, j.Wanted.Services), keepsData)
	return ending{postMortem: found, words: j.Intent.Words, status: status, verb: j.Intent.Verb, hasData: hasData, wayBack: wayBack}
}

func (e ending) String() string {
	reason, data := e.reasonAndData()
	lines := []string{"cause: " + reason}
	if line := tellingLine(cmp.Or(e.output.FirstCrash, e.output.Text)); line != "" {
		lines = append(lines, "  "+e.output.Service+" | "+line)
	}
	if data != "" {
		lines = append(lines, "data: "+data)
	}
	if e.wayBack != "" {
		lines = append(lines, "  "+e.wayBack)
	}
	return strings.Join(append(lines, "next: "+e.next()), "\n")
}

// reasonAndData takes the outcome of a transaction from the end of the reason. It stays there if the node has not sent it apart.
func (e ending) reasonAndData() (reason, data string) {
	reason = e.status.Failure.Reason
	switch {
	case e.status.IsTransaction && e.outcome == "":
		return reason, ""
	case e.status.IsTransaction:
		before, after, _ := strings.Cut(reason, "; "+e.outcome)
		return before, e.outcome + after
	case e.hasData || e.wayBack != "":
		return reason, fmt.Sprintf("was not put back, so whatever revision %d has written stays", e.status.Target.Number)
	}
	return reason, "no service keeps any in a volume or a directory"
}

func (e ending) next() string {
	name := e.status.Name
	switch {
	case e.advice != "":
		return strings.TrimPrefix(e.advice, "; ")
	case e.verb == plan.Rollback:
		return fmt.Sprintf("see %s, and choose another revision from %s", e.words.Quote("logs", name), e.words.Quote("history", name))
	}
	return fmt.Sprintf("see %s, correct the cause, and run %s again", e.words.Quote("logs", name), e.words.Quote("deploy", name))
}

var complaint = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)error|exception|fatal|panic|emerg|fail|cannot|can't|could not|unable|denied|refused|not found|no such|invalid`)
})

// tellingLine chooses the line of a program's output to repeat: the last complaint that is no frame of a stack trace, or else the last line.
func tellingLine(output string) string {
	const longest = 300
	var last, lastComplaint string
	for line := range strings.Lines(output) {
		text := strings.TrimSpace(line)
		isFrame := strings.HasPrefix(line, " ") || strings.HasPrefix(line, "\t")
		if !isFrame && complaint().MatchString(text) {
			lastComplaint = text
		}
		last = cmp.Or(text, last)
	}
	return fmt.Sprintf("%.*s", longest, cmp.Or(lastComplaint, last))
}
