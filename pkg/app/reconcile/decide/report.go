package decide

import (
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// A report collects the refusals, warnings and notes of a plan.
type report struct {
	problems []project.Problem
	notes    []string
}

func (r *report) refusef(service, format string, args ...any) {
	r.problems = append(r.problems, project.Problem{Service: service, Text: fmt.Sprintf(format, args...), Fatal: true})
}

func (r *report) warnf(service, format string, args ...any) {
	r.problems = append(r.problems, project.Problem{Service: service, Text: fmt.Sprintf(format, args...)})
}

// riskf is for what can cost data. It must not come again once the change is made, or each later change would need consent.
func (r *report) riskf(service, format string, args ...any) {
	r.problems = append(r.problems, project.Problem{Service: service, Text: fmt.Sprintf(format, args...), IsRisk: true})
}

func (r *report) notef(service, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if note := "service " + service + " " + text; !slices.Contains(r.notes, note) {
		r.notes = append(r.notes, note)
		r.warnf(service, "%s", text)
	}
}
