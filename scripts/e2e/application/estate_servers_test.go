//go:build full

package application

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// This file has the steps of an estate that replace servers.

// replaceAlive has visitors write to both servers all the while.
func (w *estate) replaceAlive(old *lab.Node, kind, manner string) error {
	successor, operand := w.successorOf(old, kind)
	for _, t := range w.tenants {
		if t.hasData {
			defer t.keepWriting(w.T.Context(), w.visitor, t.url(old), t.url(successor))()
		}
	}
	err := w.handOver(manner, nil, successor, "replace", "--yes", w.nameOf(old), operand)
	w.retire(old, successor)
	return err
}

// replaceLost first gives a single node a neighbour, because somebody has to survive.
func (w *estate) replaceLost(old *lab.Node, kind, manner string) error {
	if len(w.members) == 1 {
		if err := w.addMember(); err != nil {
			return err
		}
	}
	if err := eventually("no replicas", w.checkReplicas); err != nil {
		return err
	}
	successor, operand := w.successorOf(old, kind)
	name, unsaved := w.nameOf(old), w.loseDataOn(old)
	w.retire(old, successor)
	return w.handOver(manner, unsaved, successor, "replace", "--lost", "--yes", name, operand)
}

// restoreAll loses every node, and the workstation's files.
func (w *estate) restoreAll(manner string) error {
	successor := w.addServer()
	w.awaitSave()
	var unsaved []*tenant
	for _, old := range slices.Clone(w.members) {
		unsaved = append(unsaved, w.loseDataOn(old)...)
		w.retire(old, successor)
	}
	w.loseWorkstation()
	return w.handOver(manner, unsaved, successor, w.restoreCommand(successor.Address)...)
}

// successorOf returns another member if that is the kind and there is one, and otherwise a new server. The operand names it.
func (w *estate) successorOf(old *lab.Node, kind string) (successor *lab.Node, operand string) {
	other := slices.IndexFunc(w.members, func(n *lab.Node) bool { return n != old })
	if kind == "member" && other >= 0 {
		return w.members[other], w.nameOf(w.members[other])
	}
	successor = w.addServer()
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

// loseDataOn takes the model back to the backups, and returns the applications that have none.
func (w *estate) loseDataOn(n *lab.Node) (unsaved []*tenant) {
	for _, t := range w.tenants {
		if t.node != n || !t.hasData {
			continue
		}
		t.rewind(t.saved)
		if !t.hasBackup {
			unsaved = append(unsaved, t)
		}
	}
	return unsaved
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

// handOver runs a command of nodectl in a manner: once, twice, or again after it was interrupted or killed. If it has to leave
// applications without a backup out, the owner then repeats it with their names.
func (w *estate) handOver(manner string, unsaved []*tenant, successor *lab.Node, args ...string) error {
	words := append([]string{"nodectl"}, args...)
	how, delay, isCut := strings.Cut(manner, ":")
	if isCut && w.cutShort(words, how, delay) == nil && len(unsaved) == 0 {
		w.changed = time.Now()
		return nil
	}
	if len(unsaved) > 0 {
		if output, err := w.try(words...); err == nil {
			return sequence.Violated("false success", "data without a backup is not back, after:\n"+output)
		}
		if err := w.checkNothingStartsEmpty(unsaved, successor); err != nil {
			return err
		}
	}
	for _, t := range unsaved {
		words = slices.Insert(words, 2, "--empty-volumes", t.name)
	}
	err := w.change(words...)
	if how == "twice" {
		_, _ = w.try(words...) // it may refuse, and the oracle sees any harm
	}
	return err
}

// cutShort signals a command and its ssh, as a terminal would. It returns nil if the command has succeeded before.
func (w *estate) cutShort(words []string, how, delay string) error {
	after, err := time.ParseDuration(delay)
	w.Check(err)
	signal := syscall.SIGINT
	if how == "killed" {
		signal = syscall.SIGKILL
	}
	var output strings.Builder
	cmd := w.commandIn(w.Dir, words...)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &output, &output, time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	w.Check(cmd.Start())
	timer := time.AfterFunc(after, func() { _ = syscall.Kill(-cmd.Process.Pid, signal) }) // it may just have exited
	err = cmd.Wait()
	timer.Stop()
	w.T.Logf("%s, %s after %v: %v\n%s", words, how, after, err, &output)
	return err
}

// awaitSave waits until plain restic lists a saved cluster that is later than the last change. The promise is a minute, so
// after that the save must have come before its command ended.
func (w *estate) awaitSave() {
	restic := w.conda("restic=0.18.1") + "/bin/restic"
	w.Await("the cluster has saved itself", func() error {
		if time.Since(w.changed) > time.Minute {
			return nil
		}
		list := exec.CommandContext(w.T.Context(), restic, "--no-cache", "--no-lock", "--repo", s3Bucket+"/_cluster", "snapshots", "--json")
		list.Env, list.Stderr = []string{"RESTIC_PASSWORD=" + clusterPassword, "AWS_ACCESS_KEY_ID=" + s3User, "AWS_SECRET_ACCESS_KEY=" + s3Secret}, os.Stderr
		output, err := list.Output()
		w.Check(err)
		var snapshots []struct{ Time time.Time }
		w.Check(json.Unmarshal(output, &snapshots))
		for _, s := range snapshots {
			if s.Time.After(w.changed) {
				return nil
			}
		}
		return fmt.Errorf("it has %v, and the last change was at %v", snapshots, w.changed)
	})
}
