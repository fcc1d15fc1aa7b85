package next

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
			{"find", ".", "-maxdepth", "0", "-printf", spec + "s" + spec + "p" + spec + "TY"},
			{"awk", "-v", "f=" + spec + "d" + spec + "s" + spec + "g", "BEGIN { printf f, 1, 2, 3, 4, 5, 6, 7, 8, 9 }"},
			{"nl", "-w", spec[1:], "next.go"},
		} {
			if out, _ := exec.Command(argv[0], argv[1:]...).CombinedOutput(); strings.Contains(string(out), "%!") { // most fail
				t.Errorf("%q: %.100s", argv, out)
			}
		}
	}
}
