//go:build full

package application

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// This file has what the owner of an estate does after a loss, and what each attempt at a recovery may say.

// A rescue is the recovery from one loss.
type rescue struct {
	*estate
	faults    faults // those that last
	successor *lab.Node
	words     []string // the command, with the owner's answers so far
	lost      []*tenant
	// clusterSnapshot is the last saved cluster if all nodes are lost, and otherwise "".
	clusterSnapshot string
}

// lose switches nodes off for good, and takes the model back to the backups.
func (r *rescue) lose(nodes ...*lab.Node) error {
	r.lost = slices.DeleteFunc(r.all(), func(t *tenant) bool { return !slices.Contains(nodes, t.node) })
	dying, emptied := r.savedAndRunning(r.faults.dies), r.savedAndRunning(r.faults.emptied)
	if dying != nil {
		if err := r.mark(dying); err != nil {
			return err
		}
	}
	if emptied != nil {
		if err := r.wipe(emptied); err != nil {
			return err
		}
	}
	if dying != nil {
		r.dieInBackup(dying)
	}
	for _, n := range nodes {
		r.retire(n, r.successor)
	}
	r.goBack()
	return nil
}

// goBack takes the model of the lost tenants back to their backups.
func (r *rescue) goBack() {
	for _, t := range r.lost {
		if !t.hasData() {
			continue
		}
		t.marks = slices.Clone(t.saved.marks)
		t.rewind(t.saved.records)
		t.isOwed = len(r.snapshots(t.name)) == 0
		if r.clusterSnapshot == "" {
			t.version = ""
		}
	}
}

// savedAndRunning returns the lost tenant in a role if it has a backup and runs, or else nil.
func (r *rescue) savedAndRunning(role string) *tenant {
	t := r.tenants[role]
	if !slices.Contains(r.lost, t) || t.isStopped || len(t.saved.snapshots) == 0 {
		return nil
	}
	return t
}

// run makes the first attempt under the faults. The owner then repairs those, answers what the command has asked, and repeats it.
func (r *rescue) run(manner string) error {
	defer func() { r.changed = time.Now() }()
	f := r.faults
	if t := r.tenants[f.unreadable]; t != nil {
		r.hideRepository(t.name)
	}
	if f.noImages {
		r.emptyRegistry()
	}
	output, isCut, err := r.attempt(manner, r.words)
	r.judge(output, isCut, err)
	if f.noImages && !isCut {
		r.Count("recover with an empty registry", slices.ContainsFunc(r.lost, func(t *tenant) bool { return isBack(t, output, err) }))
	}

	r.destination.fault.Store(nil)
	r.fillRegistry()
	r.faults = faults{noDisk: f.noDisk}
	for _, t := range r.lost {
		if f.meddle == "" || !t.hasData() || t.isStopped || isBack(t, output, err) {
			continue
		}
		r.meddle(t, f.meddle, isCut)
		if isCut { // each command may have to wait for a cluster that is not there
			break
		}
	}
	if f.noDisk {
		mountDisk(r.successor)
		r.faults.noDisk = false
	}

	hasExcuse := isCut || f.noDisk || f.noImages || f.unreadable != ""
	for answers := 0; err != nil; answers++ {
		hasAnswered := r.answer(output)
		if !hasAnswered && !hasExcuse || answers > len(r.lost) {
			return r.giveUp(output)
		}
		hasExcuse = false
		output, err = r.try(r.words...)
		r.judge(output, false, err)
	}
	if manner == "twice" {
		_, _ = r.try(r.words...) // it may refuse, and the oracle sees any harm
	}
	r.Count(strings.Fields(r.step)[0], true)
	r.restoreRemoved()
	return nil
}

// giveUp lets the run go on if a violation explains the failure.
func (r *rescue) giveUp(output string) error {
	if !slices.ContainsFunc(r.lost, func(t *tenant) bool { return t.isSpoilt }) {
		return sequence.Violated("failed command", fmt.Sprintf("%s:\n%s", r.words, output))
	}
	r.Refused()
	r.restoreRemoved()
	return nil
}

// says reports whether a line has the tenant's name, and then matches a pattern.
func says(output string, t *tenant, pattern string) bool {
	return regexp.MustCompile(`(?m)\b` + t.name + `\b` + pattern).MatchString(output)
}

func linesAbout(output string, t *tenant) (lines string) {
	for line := range strings.Lines(output) {
		if says(line, t, "") {
			lines += line
		}
	}
	return lines
}

// isBack reports whether a command has claimed that, by its words or by its exit status.
func isBack(t *tenant, output string, err error) bool {
	return err == nil || says(output, t, ` is back($|, but has no new backup)`)
}

// judge compares what an attempt has said with what visitors get.
func (r *rescue) judge(output string, isCut bool, err error) {
	for _, t := range r.lost {
		r.checkPlace(t)
		hasFailed := !isCut && says(output, t, ` is (not back|back, but does not work)`)
		isPromised := says(output, t, ` .* comes back(, with .* stopped)?$`)
		switch {
		case t.isRemoved && says(output, t, ` (.* )?is back$`):
			r.spoil(t, sequence.Violated("false success", "the owner has removed it, and it is called back:\n"+output))
		case t.isRemoved:
		case isBack(t, output, err) && t.isOwed:
			r.spoil(t, sequence.Violated("false success", "it has no backup, and is called back:\n"+output))
		case !isCut && says(output, t, ` is back, but has no new backup`):
			r.spoil(t, sequence.Violated("failed backup", output))
		case isBack(t, output, err):
			r.awaitTenant(t, "false success")
		case hasFailed && isPromised:
			r.note(t, sequence.Violated("broken promise", linesAbout(output, t)))
		case hasFailed && !r.mayStayAway(t) && !r.isAsked(t, output):
			r.spoil(t, sequence.Violated("not back", linesAbout(output, t)))
		}
	}
}

func (r *rescue) mayStayAway(t *tenant) bool {
	lacksDisk := r.faults.noDisk && t.role == onDisk
	lacksImage := r.faults.noImages // a new application's image may not have been saved yet
	return t.isOwed || lacksDisk || lacksImage || t.role == r.faults.unreadable
}

func (r *rescue) mayAsk(t *tenant) bool {
	return t.hasData() && !t.isOwed && (t.isDoubtful || r.hasForked)
}

// isAsked reports whether the command has offered backups to choose from, and had a reason to.
func (r *rescue) isAsked(t *tenant, output string) bool {
	return r.mayAsk(t) && says(output, t, `.*--(data-from|snapshot) [0-9a-f]{8}`)
}

// checkPlace holds in the middle of a recovery: a service that runs has its data, and no disk will hide that.
func (r *rescue) checkPlace(t *tenant) {
	pages, _ := r.visit(t) // it need not run
	if len(pages) > 0 && r.faults.noDisk && t.role == onDisk {
		r.spoil(t, sequence.Violated("runs without its disk", "the disk will hide its data"))
	}
	r.spoil(t, checkData(t, pages))
}

// meddle runs a daily command on a tenant that is not back. The command may be refused, or find no cluster.
func (r *rescue) meddle(t *tenant, verb string, isCut bool) {
	words := []string{"appctl", verb, "--yes", "-p", t.name}
	switch verb {
	case "deploy":
		words = append(words, "-f", r.writeProject(t))
	case "backup":
		words = []string{"appctl", verb, "-p", t.name}
	case "rm":
		if isCut || t.isOwed { // a removal that fails may take effect later, and only a backup can undo one
			return
		}
	}
	_, _, err := r.attempt("interrupted:20s", words)
	r.Count(verb+" during a recovery", true) // a refusal is as good
	t.isRemoved = verb == "rm" && err == nil
	r.checkPlace(t)
}

// answer gives the command what it has asked for, if the model agrees that it had to ask. It reports whether it has done anything.
func (r *rescue) answer(output string) (hasAnswered bool) {
	add := func(option, value string) {
		if !slices.Contains(r.words, value) {
			r.words, hasAnswered = slices.Insert(r.words, 2, option, value), true
		}
	}
	if r.hasForked && strings.Contains(output, "several clusters; choose") {
		add("--snapshot", r.clusterSnapshot)
	}
	for _, t := range r.lost {
		isAsked := r.isAsked(t, output)
		switch {
		case t.isRemoved:
		case t.isOwed && says(output, t, ` is not back`):
			t.isOwed = false
			for _, service := range t.services() {
				add("--empty-volumes", t.name+"/"+service)
			}
		case isAsked && r.clusterSnapshot != "":
			for _, id := range r.choiceFor(t) {
				add("--data-from", id)
			}
		case isAsked:
			hasAnswered = true
			r.restoreByHand(t, "-p", t.name, "--snapshot", r.choiceFor(t)[0])
		}
	}
	return hasAnswered
}

// choiceFor returns snapshots of the backup that the owner means. If the owner has never asked for one, any will do.
func (r *rescue) choiceFor(t *tenant) []string {
	if len(t.saved.snapshots) > 0 {
		return t.saved.snapshots
	}
	all := r.snapshots(t.name)
	if len(all) == 0 {
		r.T.Fatalf("the owner has to choose a backup of %s, which has none", t.name)
	}
	return []string{all[len(all)-1].ID}
}

// restoreRemoved brings back from their projects the tenants that the owner has given up.
func (r *rescue) restoreRemoved() {
	for _, t := range r.lost {
		if !t.isRemoved || t.isSpoilt {
			continue
		}
		options := []string{"-f", r.writeProject(t)}
		if r.mayAsk(t) {
			options = append(options, "--snapshot", r.choiceFor(t)[0])
		}
		t.isRemoved = false
		r.restoreByHand(t, options...)
	}
}

func (r *rescue) restoreByHand(t *tenant, options ...string) {
	t.version = ""
	r.spoil(t, r.must(append([]string{"appctl", "restore", "--yes", "--to", r.nameOf(r.successor)}, options...)...))
}
