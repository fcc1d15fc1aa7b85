package catalog

import (
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// causeOfNote reads the note of a revision that release 0.6.0 or earlier has stored, or whose cause it has dropped.
func causeOfNote(note string) (cause project.Cause) {
	if names, isUpdate := strings.CutPrefix(note, "new image for "); isUpdate {
		return project.Cause{Verb: string(plan.AutoUpdate), Services: strings.Split(names, ", ")}
	}
	verb, rest, _ := strings.Cut(note, " ")
	cause.Verb = verb
	if verb == string(plan.Restore) { // restore SERVICES from ORIGIN, in place of revision N
		names, rest, _ := strings.Cut(rest, " from ")
		_, number, _ := strings.Cut(rest, ", in place of revision ")
		cause.Services = strings.Split(names, ", ")
		cause.Displaced, _ = strconv.Atoi(number) // it may have displaced none
	}
	return cause
}
