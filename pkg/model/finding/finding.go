// Package finding has the type of everything that is wrong in a cluster. A node makes a finding where it detects
// something, and publishes it in its status. Package judge adds what only the whole cluster shows. Text is made last,
// so no reader has to parse a message. The package does no I/O.
// It runs in noded, which makes findings, and on the workstation, where the status and the list of problems show them.
package finding

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/advice"
)

// A Severity says how much a finding counts.
type Severity string

// The severities.
const (
	Problem Severity = ""        // something does not work, or is not known to
	Warning Severity = "warning" // it does no harm yet, makes no node unhealthy, and holds up nothing
	Pending Severity = "pending" // nobody has looked yet, as on a node that has only just started; no list shows this
)

// A Subject is what a finding is about. The fields that do not apply are empty.
type Subject struct {
	Node        string `json:"node,omitempty"`
	Application string `json:"application,omitempty"` // or a group that has a config
	Service     string `json:"service,omitempty"`
	Container   string `json:"container,omitempty"`
	Domain      string `json:"domain,omitempty"`
	// Name tells the subject from the others of its kind on the node. It ends the finding's topic.
	Name string `json:"name,omitempty"`
}

// A Finding is one thing that is wrong. Every role may read it. It stays the same while its cause does, because each
// change is a write to the store.
type Finding struct {
	Kind Kind `json:"kind"`
	Subject
	Severity Severity `json:"severity,omitempty"`
	// Cause is a sentence. If Who is set, Cause is only the predicate that follows it, as in "it" and "has exited".
	Who    string `json:"who,omitempty"`
	Cause  string `json:"cause"`
	Remedy Remedy `json:"remedy,omitzero"`

	// Stage rises when the finding has become so much worse that it is worth another notification.
	Stage int `json:"stage,omitempty"`
	// MayPass says that the cause usually ends without anybody's help.
	MayPass bool `json:"mayPass,omitempty"`
	// HasFailedImage says that a tag leads to an image with which a rollout has failed, for the kind Image.
	HasFailedImage bool `json:"-"`
	// Checks names the health checks that have failed, for the kind Health.
	Checks []string `json:"checks,omitempty"`
	// Hides lists what the node could not look at, or has left out. Nothing in there counts as fine or as resolved.
	Hides []Scope `json:"hides,omitempty"`
}

// A Scope is a set of a node's findings. An empty field stands for any value.
type Scope struct {
	Kind        Kind   `json:"kind,omitempty"`
	Application string `json:"application,omitempty"`
}

// Scope returns the narrowest scope that has the finding.
func (f Finding) Scope() Scope { return Scope{f.Kind, f.Application} }

// Conceals reports whether a finding in a scope may exist unseen, because of this finding.
func (f Finding) Conceals(s Scope) bool {
	overlap := func(a, b string) bool { return a == "" || b == "" || a == b }
	return slices.ContainsFunc(f.Hides, func(hidden Scope) bool {
		return overlap(string(hidden.Kind), string(s.Kind)) && overlap(hidden.Application, s.Application)
	})
}

// New returns a problem without a remedy of its own.
func New(topic, cause string) Finding {
	for kind, traits := range kinds() {
		if name, isOfKind := strings.CutPrefix(topic, string(kind)+" "); isOfKind && traits.IsNamed {
			return Finding{Kind: kind, Subject: Subject{Name: name}, Cause: cause}
		}
	}
	return Finding{Kind: Kind(topic), Cause: cause}
}

// FromError returns an error as a finding with a topic. An error that is a Finding keeps its other fields.
func FromError(topic string, err error) Finding {
	plain := New(topic, err.Error())
	typed, isTyped := err.(Finding) // an error that wraps a finding has more to say than that
	if !isTyped {
		return plain
	}
	typed.Kind, typed.Name = plain.Kind, plain.Name
	return typed
}

// OfRun returns a finding about a backup or a job with the stage and the next command that its last run calls for.
func (f Finding) OfRun(hasFailed, wasMissed bool) Finding {
	f.Remedy.Next = Appctl("status", f.Application)
	if f.Kind == Backup && (hasFailed || wasMissed) {
		f.Remedy.Next = Appctl("backup", f.Application, f.Service)
	}
	if hasFailed {
		f.Stage = 1
	}
	return f
}

// Topic tells a finding from the others of its node, or of its application if it has no node.
func (f Finding) Topic() string { return strings.TrimSuffix(string(f.Kind)+" "+f.Name, " ") }

// Text returns the cause, followed by the advice.
func (f Finding) Text(w advice.Words) string {
	sentence := strings.TrimPrefix(f.Who+" "+f.Cause, " ")
	if sentence == "" { // the finding is only advice
		return strings.TrimPrefix(f.Remedy.text(w), "; ")
	}
	return sentence + f.Remedy.text(w)
}

// Error lets a finding pass through code that reports errors.
func (f Finding) Error() string { return f.Text(advice.Words{}) }

func (f Finding) place() string {
	if f.Node == "" && f.Application != "" {
		return "group " + f.Application
	}
	return cmp.Or(f.Node, "cluster")
}

// ID identifies a finding in the cluster, without its details. Notifications store it.
func (f Finding) ID() string { return f.place() + ": " + f.Topic() }

// Line stands for the finding in the cluster's list of problems.
func (f Finding) Line() string {
	switch {
	case f.Severity == Warning:
		return f.place() + ": warning: " + f.Topic() + ": " + f.Error()
	case f.Kind == Placement: // the text says it all
		return f.place() + ": " + f.Error()
	}
	return strings.TrimSuffix(f.ID()+": "+f.Error(), ": ")
}

// maxListed keeps a node's status small, because every replica holds it and every list reads it.
const maxListed = 10

// Limit returns the first few findings, and one of the kind Further that counts and hides the rest. The replicas of
// one service do not push out another service. format has the cause of that last finding, with %d for the count.
func Limit(all []Finding, name, format string) []Finding {
	byTopic := map[string]Finding{}
	for _, f := range all { // of several with one topic, the last counts
		byTopic[f.Topic()] = f
	}
	var firsts, repeats []Finding
	seen := map[[2]string]bool{}
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		f := byTopic[topic]
		service := [2]string{f.Application, f.Service}
		if f.Service != "" && seen[service] {
			repeats = append(repeats, f)
		} else {
			firsts = append(firsts, f)
		}
		seen[service] = true
	}
	all = append(firsts, repeats...)
	if len(all) <= maxListed {
		return all
	}
	rest := Finding{Kind: Further, Subject: Subject{Name: name}, Cause: fmt.Sprintf(format, len(all)-maxListed), Severity: Pending}
	for _, f := range all[maxListed:] {
		if f.Severity != Pending {
			rest.Severity = f.Severity
		}
		for _, scope := range append([]Scope{f.Scope()}, f.Hides...) {
			if !slices.Contains(rest.Hides, scope) {
				rest.Hides = append(rest.Hides, scope)
			}
		}
	}
	return append(all[:maxListed], rest)
}
