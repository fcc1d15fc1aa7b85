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

// harmful has the verbs and programs that stop, delete or overwrite something.
const harmful = `apply cancel compaction dd del delete demote deploy deregister destroy disable disarm down drain forget groupdel halt
install kill killall leave lock mkfs.ext4 mkswap move mv pause pkill poweroff prune reboot recover remove replace reset restart
restore retire revert revoke revoke-permission revoke-role rm rmdir rmmod rollback scale shutdown stop swapoff truncate umount
unload userdel withdraw`

// NearestCommand is Nearest for a hint that somebody may follow unread. It returns a command that
// stops or deletes only for a slip in typing that very name, and never for another word: who
// types "top" or "report" wants to look.
func (t Table) NearestCommand(name string) string {
	isUnsafe := func(a Applet) bool { return slices.Contains(strings.Fields(harmful), a.Name) && !isSlip(name, a.Name) }
	return slices.DeleteFunc(slices.Clone(t), isUnsafe).Nearest(name)
}

// isSlip reports whether typed is name with a letter left out, repeated or swapped, after the first two.
func isSlip(typed, name string) bool {
	if len(name) < 3 || !strings.HasPrefix(typed, name[:2]) || distance(typed, name) != 1 {
		return false
	}
	if len(typed) != len(name) {
		return strings.Trim(typed, name) == ""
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
