package early

import (
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"
)

// Whatever the directive, the complaints of package fmt never reach the output.
func TestNoFormatLeaks(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	parts := strings.Fields("- + # 0 3 . . * 99999999999 '")
	for range 40 {
		spec := "%"
		for range 1 + random.IntN(4) {
			spec += parts[random.IntN(len(parts))]
		}
		for _, argv := range [][]string{
			{"seq", "-f", spec + "f", "1"},
			{"stat", "-c", spec + "s" + spec + "n" + spec + "Y", "."},
			{"printf", spec + "d" + spec + "s" + spec + "g", "99999999999", "-2", "3"},
			{"date", "+" + spec + "d"},
		} {
			if out, _ := exec.Command(argv[0], argv[1:]...).CombinedOutput(); strings.Contains(string(out), "%!") { // most fail
				t.Errorf("%q: %.100s", argv, out)
			}
		}
	}
}
