package shell

import (
	"fmt"
	"math"
	"strings"
	"time"

	"mvdan.cc/sh/v3/syntax"
)

func (sh *Shell) timeClause(cm *syntax.TimeClause) {
	start, before := time.Now(), usedTime()
	if cm.Stmt != nil {
		sh.nested(func() { sh.stmt(cm.Stmt) })
	}
	after := usedTime()
	format := "\nreal\t%3lR\nuser\t%3lU\nsys\t%3lS"
	if cm.PosixFormat {
		format = "real %2R\nuser %2U\nsys %2S"
	} else if v := sh.vars.get("TIMEFORMAT"); v.Set {
		format = v.String()
	}
	if format != "" {
		used := cpuTime{after.user - before.user, after.system - before.system}
		_ = sh.write(2, formatTimes(format, time.Since(start), used)+"\n") // the status is that of the command
	}
}

// formatTimes fills in TIMEFORMAT: %P, and %R (or %E), %U and %S with a precision, and with l for minutes.
func formatTimes(format string, elapsed time.Duration, used cpuTime) string {
	pairs := []string{"%%", "%", "%P", fmt.Sprintf("%.2f", 100*float64(used.user+used.system)/float64(max(elapsed, 1)))}
	for letter, d := range map[string]time.Duration{"R": elapsed, "E": elapsed, "U": used.user, "S": used.system} {
		for precision, digits := range map[string]int{"": 3, "0": 0, "1": 1, "2": 2, "3": 3, "4": 3, "5": 3, "6": 3} {
			cut := d.Truncate(time.Duration(math.Pow10(9 - digits)))
			pairs = append(pairs,
				"%"+precision+letter, fmt.Sprintf("%.*f", digits, cut.Seconds()),
				"%"+precision+"l"+letter, fmt.Sprintf("%dm%.*fs", int(cut.Minutes()), digits, (cut%time.Minute).Seconds()))
		}
	}
	return strings.NewReplacer(pairs...).Replace(format)
}
