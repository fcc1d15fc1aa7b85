package application

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// witnessDir is where each node has the journal. testdata/recorder finds it at /witness.
const witnessDir = "/var/log/witness"

// A witness judges the journal that the recorders of all nodes append to. That is one file with a
// hard link on each node, so the order of its lines is the order of the events, also in a partition.
type witness struct {
	l       *lab.Lab
	file    *os.File
	lines   *bufio.Reader
	partial string

	away      map[string]bool         // the nodes that may not have caught up with the store
	instances map[string]*instance    // by ID
	programs  map[string][]*instance  // in the order of their starts
	latest    map[string]journalEntry // by program, the last record that it has acknowledged
	givenUp   map[string]bool         // the programs that may start without that record, once

	formats   map[string][]string     // by program, those that the operator has asked for
	migrating map[string]journalEntry // by the ID of a migration that has not ended
	seen      map[string]journalEntry // by program, what its reader has last found
}

// A journalEntry is a line. The test writes those with the events away and back.
type journalEntry struct {
	node, event, program, kind, instance string
	number                               int
	origin                               string // of the data: the instance that wrote its first record
}

type instance struct {
	journalEntry      // its start
	wasAway      bool // its node, at the start
	unjudged     bool // its start: the node was away, and the data on another
	beats        int
	known        int // how many instances its program had at its last line
}

func newWitness(l *lab.Lab) *witness {
	file, err := os.OpenFile(l.Dir+"/journal", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o666)
	l.Check(err)
	l.Check(file.Chmod(0o666))
	reader, err := os.Open(file.Name())
	l.Check(err)
	l.T.Cleanup(func() { _, _ = file.Close(), reader.Close() }) // the lab deletes it
	for _, n := range l.Nodes {
		l.Write(n.Dir+witnessDir+"/node", n.Name)
		l.Check(os.Link(file.Name(), n.Dir+witnessDir+"/journal"))
	}
	return &witness{
		l: l, file: file, lines: bufio.NewReader(reader), away: map[string]bool{},
		instances: map[string]*instance{}, programs: map[string][]*instance{}, latest: map[string]journalEntry{}, givenUp: map[string]bool{},
		formats: map[string][]string{}, migrating: map[string]journalEntry{}, seen: map[string]journalEntry{},
	}
}

// note takes "away" BEFORE a node is cut off, and "back" AFTER it has caught up.
func (w *witness) note(n *lab.Node, event string) {
	_, err := fmt.Fprintln(w.file, n.Name, event, "- - - 0 -")
	w.l.Check(err)
}

// check reads the new lines, and returns the first violation.
func (w *witness) check() (violation error) {
	for {
		line, err := w.lines.ReadString('\n')
		if err == io.EOF {
			w.partial += line
			return violation
		}
		w.l.Check(err)
		var e journalEntry
		_, err = fmt.Sscan(w.partial+line, &e.node, &e.event, &e.program, &e.kind, &e.instance, &e.number, &e.origin)
		w.l.Check(err)
		w.partial = ""
		if err := w.take(e); violation == nil {
			violation = err
		}
	}
}

func (w *witness) take(e journalEntry) error {
	switch e.event {
	case "away":
		w.away[e.node] = true
		return nil
	case "back":
		delete(w.away, e.node)
		return nil
	case "migrating":
		w.migrating[e.origin] = e
		return nil
	case "migrated":
		delete(w.migrating, e.origin)
		return nil
	case "sees":
		w.seen[e.program] = e
		return nil
	case "downgrade":
		if slices.Contains(w.formats[e.program], e.origin) {
			return nil
		}
		return sequence.Violated("old image on new data", fmt.Sprintf("%s starts on %s with the format %s, and the operator has asked for %q", e.program, e.node, e.origin, w.formats[e.program]))
	case "start":
		w.instances[e.instance] = &instance{journalEntry: e, wasAway: w.away[e.node], known: len(w.programs[e.program]) + 1}
		w.programs[e.program] = append(w.programs[e.program], w.instances[e.instance])
	}
	w.instances[e.instance].beats++
	dataErr := w.checkData(e)
	if err := w.checkAlone(e); err != nil {
		return err
	}
	return dataErr
}

// checkAlone fails if an instance is still running after a later one has started. Only a lock
// can stop one on a node that is away.
func (w *witness) checkAlone(e journalEntry) error {
	own, all := w.instances[e.instance], w.programs[e.program]
	since := all[own.known:]
	own.known = len(all)
	if w.away[e.node] && e.kind != "standby" {
		return nil
	}
	for _, later := range since {
		bothPlain := e.kind == "plain" && later.kind == "plain"
		excused := later.wasAway && later.kind != "standby"
		if !bothPlain && !excused {
			return sequence.Violated("two instances", fmt.Sprintf("%s (%s) runs on %s after it has started (%s) on %s", e.program, e.kind, e.node, later.kind, later.node))
		}
	}
	return nil
}

// checkData fails if an instance starts without a record that its program has acknowledged. What an old
// instance writes on a node that is away does not count.
func (w *witness) checkData(e journalEntry) error {
	last, hasData := w.latest[e.program]
	leftBehind := hasData && last.node != e.node && w.away[e.node]
	switch {
	case e.event == "start" && leftBehind:
		w.instances[e.instance].unjudged = true
	case e.event == "start":
		return w.checkStart(e)
	case e.kind == "data" && !leftBehind:
		w.latest[e.program] = e
	}
	return nil
}

// checkLastStart judges an instance that goes on after its node has caught up.
func (w *witness) checkLastStart(program, node string) error {
	for _, i := range slices.Backward(w.programs[program]) {
		if i.node != node {
			continue
		}
		if !i.unjudged {
			return nil
		}
		i.unjudged = false
		return w.checkStart(i.journalEntry)
	}
	return nil
}

func (w *witness) checkStart(e journalEntry) error {
	last := w.latest[e.program]
	if last.number == 0 || e.origin == last.origin && e.number >= last.number {
		return nil
	}
	w.latest[e.program] = journalEntry{node: e.node}
	if w.givenUp[e.program] {
		delete(w.givenUp, e.program)
		return nil
	}
	return sequence.Violated("lost records", fmt.Sprintf("%s acknowledged record %d of %s on %s, and starts on %s with record %d of %s",
		e.program, last.number, last.origin, last.node, e.node, e.number, e.origin))
}

// beats returns how many lines a program has written on a node.
func (w *witness) beats(program string, n *lab.Node) (count int) {
	for _, i := range w.programs[program] {
		if i.node == n.Name {
			count += i.beats
		}
	}
	return count
}
