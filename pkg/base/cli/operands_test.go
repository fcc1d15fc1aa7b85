package cli

import (
	"slices"
	"testing"
)

func TestParseDoesNotCopyTheArgumentsForEachOperand(t *testing.T) {
	const count = 5000
	allocations := testing.AllocsPerRun(1, func() {
		c := &Call{Name: "cat", Args: slices.Repeat([]string{"file"}, count)}
		operands, err := c.Options("[FILE...]", "cat file").Parse()
		if err != nil || !slices.Equal(operands, c.Args) {
			t.Errorf("%d operands, %v", len(operands), err)
		}
	})
	if allocations > count/10 {
		t.Errorf("%v allocations for %d operands", allocations, count)
	}
}
