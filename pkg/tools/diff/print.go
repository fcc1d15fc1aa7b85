package diff

import (
	"bufio"
	"fmt"
)

// Normal prints changes as diff does without options: 2,3c2.
func Normal(w *bufio.Writer, a, b [][]byte, changes []Change) {
	for _, c := range changes {
		verb := 'c'
		switch {
		case c.A == c.AEnd:
			verb = 'a'
		case c.B == c.BEnd:
			verb = 'd'
		}
		fmt.Fprintf(w, "%s%c%s\n", lines(c.A, c.AEnd), verb, lines(c.B, c.BEnd))
		printLines(w, "< ", a[c.A:c.AEnd])
		if verb == 'c' {
			w.WriteString("---\n")
		}
		printLines(w, "> ", b[c.B:c.BEnd])
	}
}

// lines names a range from 1; an empty one is the line before it.
func lines(from, to int) string {
	if to-from <= 1 {
		return fmt.Sprint(to)
	}
	return fmt.Sprintf("%d,%d", from+1, to)
}

// Unified prints changes with so many lines of context around them, as patch reads them.
func Unified(w *bufio.Writer, a, b [][]byte, changes []Change, context int) {
	for len(changes) > 0 {
		n := 1
		for n < len(changes) && changes[n].A-changes[n-1].AEnd <= 2*context {
			n++
		}
		first, last := changes[0], changes[n-1]
		before := min(context, first.A)
		after := min(context, len(a)-last.AEnd)
		fmt.Fprintf(w, "@@ -%s +%s @@\n", hunk(first.A-before, last.AEnd+after), hunk(first.B-before, last.BEnd+after))
		at := first.A - before
		for _, c := range changes[:n] {
			printLines(w, " ", a[at:c.A])
			printLines(w, "-", a[c.A:c.AEnd])
			printLines(w, "+", b[c.B:c.BEnd])
			at = c.AEnd
		}
		printLines(w, " ", a[at:last.AEnd+after])
		changes = changes[n:]
	}
}

// hunk names a range by its first line and its length, which is left out when it is 1.
func hunk(from, to int) string {
	switch to - from {
	case 0:
		return fmt.Sprintf("%d,0", from)
	case 1:
		return fmt.Sprint(to)
	}
	return fmt.Sprintf("%d,%d", from+1, to-from)
}

func printLines(w *bufio.Writer, mark string, lines [][]byte) {
	for _, line := range lines {
		w.WriteString(mark)
		w.Write(line)
		if len(line) == 0 || line[len(line)-1] != '\n' {
			w.WriteString("\n\\ No newline at end of file\n")
		}
	}
}
