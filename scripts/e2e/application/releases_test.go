//go:build full

package application

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// This file has the steps that release a new version of a project: VERB PROJECT [PROGRAM.KEY=VALUE | OPTION]...
//
//	release    by itself
//	twice      and the next version before that has ended
//	beside     and one of the other project at the same time
//	interrupt  with the option FAULT@NODE during the rollout

func (w *world) nextRelease(pick func(...string) string, project string) string {
	own := slices.DeleteFunc(programs(), func(p string) bool { return projectOf(p) != project })
	data, other := own[0], pick(own[1:]...)
	edits := pick(data+".format="+pick("2", "3")+" "+other+".after=yes", other+".migration=yes", data+".reader=yes", other+".migration=")
	verb := pick("release", "release", "twice", "beside", "interrupt")
	option := pick(" consent", " unhealthy="+other, " absent="+other)
	if verb == "interrupt" {
		option = " " + pick("noded", "boxd", "cut", "poweroff") + "@" + pick("node1", "node2", "node3")
	}
	return verb + " " + project + " " + edits + option
}

func (w *world) release(verb, project string, words []string) error {
	for _, word := range words {
		if program, setting, isEdit := strings.Cut(word, "."); isEdit {
			key, value, _ := strings.Cut(setting, "=")
			w.edit([]string{"edit", program, key, value})
		}
	}
	w.nextVersion(project)
	switch verb {
	case "twice":
		violation := w.begin(project, nil)
		w.nextVersion(project)
		return cmp.Or(violation, w.set(project, words))
	case "beside":
		other := map[string]string{"shop": "blog", "blog": "shop"}[project]
		w.nextVersion(other)
		violation := w.begin(project, words)
		defer w.end(project)
		return cmp.Or(violation, w.set(other, nil))
	case "interrupt":
		violation := w.begin(project, nil)
		w.inflict(words)
		w.end(project)
		return violation
	}
	return w.set(project, words)
}

func (w *world) nextVersion(project string) {
	for _, s := range w.files[project].services {
		if s.kind() != "data" {
			s["version"] += "+"
		}
	}
}

// begin returns when a migration has begun or, without one, a program has started, or else when the rollout is over.
func (w *world) begin(project string, options []string) (violation error) {
	f, old, started := w.write(project, options), w.statuses()[project], len(w.witness.instances)
	isHarmless := w.isHarmless(*f, old)
	output, err := w.nodectl(append(setArgs(project), "--no-wait")...)
	if err != nil {
		w.Refused()
	}
	w.noteOutcome(project, f, old, w.statuses()[project])
	if err != nil && isHarmless {
		return sequence.Violated("harmless change refused", output)
	}
	migrates := slices.ContainsFunc(slices.Collect(maps.Values(f.services)), func(s service) bool { return s["migration"] != "" })
	w.Await("the rollout is under way", func() error {
		s := w.statuses()[project]
		violation = cmp.Or(violation, w.witness.check())
		hasBegun := len(w.witness.migrating) > 0 || !migrates && len(w.witness.instances) > started
		isBusy := s.Phase == "rolling" && (s.has("applying") || s.has("waiting"))
		if isBusy && !hasBegun {
			return fmt.Errorf("its nodes are %+v", s.Nodes)
		}
		return nil
	})
	return violation
}

// end waits for the rollout of begin.
func (w *world) end(project string) {
	old := w.statuses()[project]
	output, err := w.nodectl("group", "status", project, "--wait")
	w.T.Logf("%v: %s", err, output)
	w.noteOutcome(project, nil, old, w.statuses()[project])
}

func (w *world) inflict(options []string) {
	for _, option := range options {
		switch fault, node, isFault := strings.Cut(option, "@"); {
		case !isFault, w.node(node) == w.away:
		case fault == "cut", fault == "poweroff":
			w.cutOff(w.node(node), fault == "poweroff")
		default:
			w.node(node).Run("systemctl kill --kill-whom=main --signal=KILL " + fault)
		}
	}
}

// TestFaultsOfRelease050 has a sequence for each kind of step above.
func TestFaultsOfRelease050(t *testing.T) {
	sequence.Replay(t, newWorld, `
		release shop db.format=2 web.after=yes unhealthy=web
		release shop db.format=2
		twice blog site.migration=yes store.reader=yes
		beside blog absent=mailer
		interrupt blog noded@node2
	`)
}
