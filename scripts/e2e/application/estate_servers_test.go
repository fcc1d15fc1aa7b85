//go:build full

package application

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// This file has the steps of an estate that replace servers.

// replaceAlive has visitors write to both servers all the while.
func (w *estate) replaceAlive(old *lab.Node, kind, manner string, f faults) error {
	successor, operand := w.successorOf(old, kind, false)
	for _, t := range w.all() {
		if t.hasData() {
			defer t.keepWriting(w.T.Context(), w.visitor, t.url(old, 0), t.url(successor, 0))()
		}
	}
	page := w.tenants[stateless]
	hasFiles := f.unmounted && page != nil && page.node == old && !page.isStopped
	if hasFiles {
		if err := w.store(page.url(old, 0), "in-no-mount"); err != nil {
			return err
		}
	}
	words := []string{"nodectl", "replace", "--yes", w.nameOf(old), operand}
	output, isCut, err := w.attempt(manner, words)
	if isCut {
		output, err = w.try(words...)
	}
	if hasFiles {
		w.checkFilesInNoMount(page, old, successor)
	}
	if hasFiles && err != nil && strings.Contains(output, "--empty-volumes "+page.name) {
		words = append(words, "--empty-volumes", page.name)
		output, err = w.try(words...)
	}
	if err != nil {
		return sequence.Violated("failed command", fmt.Sprintf("%s:\n%s", words, output))
	}
	if manner == "twice" {
		_, _ = w.try(words...) // it may refuse, and the oracle sees any harm
	}
	w.changed = time.Now()
	w.retire(old, successor)
	return nil
}

// replaceLost first gives a single node a neighbour, because somebody has to survive.
func (w *estate) replaceLost(old *lab.Node, kind, manner string, f faults) error {
	if len(w.members) == 1 {
		if err := w.addMember(); err != nil {
			return err
		}
	}
	if err := eventually("no replicas", w.checkReplicas); err != nil {
		return err
	}
	successor, operand := w.successorOf(old, kind, f.noDisk)
	f.noDisk = f.noDisk && !slices.Contains(w.members, successor)
	r := &rescue{estate: w, faults: f, successor: successor, words: []string{"nodectl", "replace", "--lost", "--yes", w.nameOf(old), operand}}
	if err := r.lose(old); err != nil {
		return err
	}
	return r.run(manner)
}

// restoreAll loses every node, and the workstation's files.
func (w *estate) restoreAll(manner string, f faults) error {
	successor, _ := w.successorOf(nil, "new", f.noDisk)
	id, err := w.save()
	if err != nil {
		return err
	}
	r := &rescue{estate: w, faults: f, successor: successor, words: restoreOn(successor), clusterSnapshot: id}
	if err := r.lose(slices.Clone(w.members)...); err != nil {
		return err
	}
	w.loseWorkstation()
	if f.abandoned {
		w.recoverInVain(manner)
	}
	return r.run(manner)
}

func restoreOn(n *lab.Node) []string {
	return []string{"nodectl", "install", "--restore", destinationURL, "--password-file", "password", "--yes", "root@" + n.Address}
}

// abandon has a colleague recover the cluster while that is only cut off. The owner then gives that recovery up, and the
// old servers go on.
func (w *estate) abandon(manner string) error {
	if _, err := w.save(); err != nil {
		return err
	}
	for _, n := range w.members {
		n.Partition()
	}
	contexts := w.Dir + "/.config"
	w.Check(os.Rename(contexts, contexts+".owner"))
	w.recoverInVain(manner)
	w.Check(os.RemoveAll(contexts))
	w.Check(os.Rename(contexts+".owner", contexts))
	w.destination.unlock() // the old cluster cannot know that the other is off
	for _, n := range w.members {
		n.Heal()
	}
	w.changed = time.Now()
	return nil
}

// recoverInVain starts a recovery on a server, which is then switched off for good.
func (w *estate) recoverInVain(manner string) {
	spare, _ := w.successorOf(nil, "new", false)
	_, _, _ = w.attempt(manner, restoreOn(spare)) // however far it gets
	spare.CutPower()
	w.hasForked = true
}

// successorOf returns another member if that is the kind and there is one, and otherwise a new server. The operand names it.
func (w *estate) successorOf(old *lab.Node, kind string, lacksDisk bool) (successor *lab.Node, operand string) {
	other := slices.IndexFunc(w.members, func(n *lab.Node) bool { return n != old })
	if kind == "member" && other >= 0 {
		return w.members[other], w.nameOf(w.members[other])
	}
	successor = w.addServer()
	if !lacksDisk {
		mountDisk(successor)
	}
	return successor, "root@" + successor.Address
}

// nameOf asks the cluster, because a restored node need not have the name of its host.
func (w *estate) nameOf(n *lab.Node) (name string) {
	w.Await("the cluster lists "+n.Address, func() error {
		table, _ := w.nodectl("nodes") // the text has any error
		row := rowOf(table, n)
		if row == nil {
			return fmt.Errorf("it lists:\n%s", table)
		}
		name = row[0]
		return nil
	})
	return name
}

// checkReplicas succeeds once each member has the store, without which nobody could take over.
func (w *estate) checkReplicas() error {
	table, _ := w.nodectl("nodes") // the text has any error
	for _, n := range w.members {
		if row := rowOf(table, n); !slices.Contains(row, "voter") && !slices.Contains(row, "learner") {
			return fmt.Errorf("%s has no replica:\n%s", n.Address, table)
		}
	}
	return nil
}

// retire switches a node off for good, and expects its applications on the successor.
func (w *estate) retire(old, successor *lab.Node) {
	old.CutPower()
	w.members = slices.DeleteFunc(w.members, func(n *lab.Node) bool { return n == old || n == successor })
	w.members = append(w.members, successor)
	for _, t := range w.tenants {
		if t.node == old {
			t.node = successor
		}
	}
}

// attempt runs a command in a manner of pickManner. To cut it short, it signals the command and its ssh, as a terminal would.
func (w *estate) attempt(manner string, words []string) (output string, isCut bool, err error) {
	how, delay, mayCut := strings.Cut(manner, ":")
	if !mayCut {
		output, err = w.try(words...)
		return output, false, err
	}
	after, err := time.ParseDuration(delay)
	w.Check(err)
	signal := syscall.SIGINT
	if how == "killed" {
		signal = syscall.SIGKILL
	}
	var text strings.Builder
	cmd := w.commandIn(w.Dir, words...)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &text, &text, time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	w.Check(cmd.Start())
	timer := time.AfterFunc(after, func() { _ = syscall.Kill(-cmd.Process.Pid, signal) }) // it may just have exited
	err = cmd.Wait()
	isCut = !timer.Stop() && err != nil
	w.T.Logf("%s, %s after %v: %v\n%s", words, how, after, err, &text)
	return text.String(), isCut, err
}
