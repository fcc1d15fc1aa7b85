package cli

import (
	"slices"
	"strings"
)

// Nearest returns the applet whose name is the fewest edits away from name, or "" when
// none is close enough to be what was meant.
func (t Table) Nearest(name string) string {
	best, limit := "", max(1, len(name)/3)+1
	for _, a := range t {
		if d := distance(name, a.Name); d < limit {
			best, limit = a.Name, d
		}
	}
	return best
}

// harmful has the programs that stop, delete or overwrite something.
const harmful = `dd groupdel halt install kill killall mkfs.ext4 mkswap mv pkill poweroff reboot reset rm rmdir rmmod shutdown
swapoff truncate umount userdel`

// reading has the verbs that only read. Any other verb counts as harmful, also one that is added later.
const reading = `backups check cluster diff export get health help history list locks logins logs ls nodes problems ps report
services show snapshots status top tree validate verify version watch`

func isListed(name, list string) bool { return slices.Contains(strings.Fields(list), name) }

// NearestCommand is Nearest for a hint that somebody may follow unread. It returns a program that
// stops or deletes only for a slip in typing that very name, and never for another word.
func (t Table) NearestCommand(name string) string {
	isUnsafe := func(a Applet) bool { return isListed(a.Name, harmful) && !isSlip(name, a.Name) }
	return slices.DeleteFunc(slices.Clone(t), isUnsafe).Nearest(name)
}

// NearestVerb is NearestCommand for the verbs of one program: who types "top", "get" or "stat" wants to look.
func (t Table) NearestVerb(name string) string {
	for _, a := range t {
		if len(name) >= 3 && strings.HasPrefix(a.Name, name) && isListed(a.Name, reading) {
			return a.Name
		}
	}
	isUnsafe := func(a Applet) bool { return !isListed(a.Name, reading) && !isSlip(name, a.Name) }
	return slices.DeleteFunc(slices.Clone(t), isUnsafe).Nearest(name)
}

// isSlip reports whether typed is name with a letter left out, doubled or swapped, after the first two.
func isSlip(typed, name string) bool {
	if len(name) < 3 || !strings.HasPrefix(typed, name[:2]) || distance(typed, name) != 1 {
		return false
	}
	switch {
	case len(typed) < len(name):
		return true
	case len(typed) > len(name): // a plural, such as "restarts", asks for a list
		return slices.Equal(slices.Compact([]byte(typed)), slices.Compact([]byte(name)))
	}
	return slices.Equal(slices.Sorted(slices.Values([]byte(typed))), slices.Sorted(slices.Values([]byte(name))))
}

// distance counts the insertions, deletions, replacements and swaps of neighbours that
// turn a into b (optimal string alignment).
func distance(a, b string) int {
	rows := make([][]int, len(a)+1)
	for i := range rows {
		rows[i] = make([]int, len(b)+1)
		rows[i][0] = i
	}
	for j := range rows[0] {
		rows[0][j] = j
	}
	for i := 1; i <= len(a); i++ {
		for j := 1; j <= len(b); j++ {
			replace := 1
			if a[i-1] == b[j-1] {
				replace = 0
			}
			rows[i][j] = min(rows[i-1][j]+1, rows[i][j-1]+1, rows[i-1][j-1]+replace)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				rows[i][j] = min(rows[i][j], rows[i-2][j-2]+1)
			}
		}
	}
	return rows[len(a)][len(b)]
}
