package channel

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// judge compares what the node sees after a step with what it saw before.
func (w *world) judge(s step, processes []*process, before node) error {
	for i, p := range processes {
		line := s.commands[i]
		isUndisturbed := len(processes) == 1 && s.kill == 0
		if isUndisturbed && p.err != nil && isPossible(line, before) {
			return failure(line, p)
		}
		if p.err == nil && !w.hasEffect(line, s, before) {
			return sequence.Violated("a command has exited 0 without its effect", line+"\n"+p.output)
		}
	}
	for version, old := range before.releases {
		if change := w.unaskedChange(s, version, old); change != "" {
			return sequence.Violated("something has changed unasked", version+" "+change)
		}
	}
	allSucceeded := !slices.ContainsFunc(processes, func(p *process) bool { return p.err != nil })
	switch {
	case !allSucceeded:
		return nil
	case w.isRegistry() && s.has("prune"):
		return w.checkFreed()
	case !w.isRegistry() && !s.has("prune"): // which may sign nothing
		return w.checkPage()
	}
	return nil
}

func isPossible(line string, before node) bool {
	words := strings.Fields(line)
	switch words[0] {
	case "pause", "resume", "promote", "withdraw":
		r, found := before.releases[words[1]]
		return found && r.Withdrawn == ""
	case "publish":
		for _, r := range before.releases {
			if r.Withdrawn != "" || r.isPaused() {
				return false
			}
		}
	}
	return true
}

func (w *world) hasEffect(line string, s step, before node) bool {
	words := append(strings.Fields(line), "")
	r, found := w.node.releases[words[1]]
	if !found && slices.Contains(w.node.pruned, words[1]) {
		return s.has("prune", "publish")
	}
	_, isStable := r.Channels["stable"]
	switch words[0] {
	case "add":
		return found && len(r.Files) > 0
	case "pause":
		return r.isPaused() || s.has("resume "+words[1])
	case "resume":
		return !r.isPaused() || s.has("pause "+words[1])
	case "promote":
		return isStable
	case "withdraw":
		return r.Withdrawn != ""
	case "rotate":
		return w.node.root.Version > before.root.Version
	case "prune":
		return true
	}
	role := "timestamp"
	if words[1] == "--targets" || words[0] == "publish" {
		role = "targets"
	}
	return w.node.versions[role] > before.versions[role]
}

// unaskedChange returns "" unless a release differs in a way that no command of the step explains.
func (w *world) unaskedChange(s step, version string, old release) string {
	now, found := w.node.releases[version]
	_, wasStable := old.Channels["stable"]
	_, isStable := now.Channels["stable"]
	switch {
	case old.Withdrawn != "" && now.Withdrawn == "":
		return "is no longer withdrawn"
	case s.repairs(): // without the timestamp it cannot tell whether an interrupted command got through
		return ""
	case !found && s.has("prune", "publish") && slices.Contains(w.node.pruned, version):
		return ""
	case !found:
		return "is gone"
	case old.Withdrawn != now.Withdrawn && !s.has("withdraw "+version):
		return "is withdrawn"
	case old.isPaused() != now.isPaused() && !s.has("pause "+version, "resume "+version):
		return "is paused or resumed"
	case wasStable && !isStable:
		return "has left stable"
	case isStable && !wasStable && !s.has("promote "+version, "publish"):
		return "is on stable"
	}
	return ""
}

func (w *world) checkPage() error {
	read, err := w.open()
	if err != nil {
		return err
	}
	page, err := read("index.html")
	if err != nil {
		return sequence.Violated("the page is wrong", err.Error())
	}
	for version, r := range w.node.releases {
		isStopped := r.Withdrawn != "" || r.Channels["stable"].Paused
		if isStopped && strings.Contains(string(page), "corebox-"+version+".iso") {
			return sequence.Violated("the page is wrong", "it offers "+version+", which is paused or withdrawn")
		}
	}
	return nil
}

// checkFreed looks for a manifest that keeps the registry's garbage collection from a pruned release.
func (w *world) checkFreed() error {
	for _, digest := range w.manifests {
		files, err := artifactAt(w.server, digest)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for name := range files {
			rest, isPayload := strings.CutPrefix(name, "targets/")
			version, _, _ := strings.Cut(rest, "/")
			if isPayload && slices.Contains(w.node.pruned, version) {
				return sequence.Violated("pruning frees no space", fmt.Sprintf("%s still holds %s", digest, name))
			}
		}
	}
	return nil
}
