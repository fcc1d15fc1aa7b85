package plan

import "slices"

// A habit says how a command treats its plan. Every command prints all risks. Released commands keep their habits, so a
// script needs --yes only for the risks that it always has, and for those that would lose data.
type habit struct {
	// needs are the risks that stop a script without --yes. On a terminal they are asked about.
	needs []Kind
	// asks says that a terminal is asked about any other risk too, and asksAlways even without one.
	asks, asksAlways bool
	// isThorough says that the command fails if a service that it names, or one of their domains, does not work afterwards.
	isThorough bool
}

// habitOf is the table of commands. nodectl refuses no script.
func habitOf(i Intent) habit {
	if i.Verb == RemoveNode {
		return habit{asks: true}
	}
	if i.Words.OfNodectl {
		return habit{}
	}
	switch i.Verb {
	case Deploy, Rollback:
		return habit{needs: []Kind{ApplicationRemoved, DataReplaced, DataConverted, OldStops, OldPauses, ServiceRemoved, DomainGoes, PasswordGoes, ServiceStopped, VariableEmptied, Irreversible}, asksAlways: true, isThorough: true}
	case Restore, Undo:
		return habit{needs: []Kind{DataReplaced, PasswordGoes}, asksAlways: true}
	case Remove:
		return habit{needs: []Kind{ApplicationRemoved}, asksAlways: true}
	case Move:
		return habit{asks: true}
	case Stop, Scale:
		return habit{needs: []Kind{DomainGoes}}
	case Start:
		return habit{isThorough: true}
	case SetProxy:
		return habit{needs: []Kind{DomainGoes, SiteInterrupted}}
	case AutoUpdate: // nobody is there to ask
		return habit{needs: []Kind{Irreversible}}
	}
	return habit{}
}

// Unconsented returns the risks of the first kind for which an intent lacks consent. A script is refused if there are any.
func (p Plan) Unconsented(i Intent) (risks []Risk) {
	for _, r := range p.Risks {
		isFirstKind := len(risks) == 0 || risks[0].Kind == r.Kind
		if !i.Yes && isFirstKind && slices.Contains(habitOf(i).needs, r.Kind) {
			risks = append(risks, r)
		}
	}
	return risks
}

// Asks reports whether a person at a terminal is asked before the plan runs.
func (p Plan) Asks(i Intent) bool {
	h := habitOf(i)
	hasQuestion := h.asksAlways || h.asks && len(p.Risks) > 0 || len(p.Unconsented(i)) > 0
	return hasQuestion && !i.Yes
}

// Covers reports whether a later plan for the same intent has no risk that this one has not shown.
func (p Plan) Covers(later Plan) bool {
	return !slices.ContainsFunc(later.Risks, func(r Risk) bool { return !slices.Contains(p.Risks, r) })
}
