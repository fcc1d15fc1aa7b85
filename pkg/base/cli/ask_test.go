package cli

import (
	"bufio"
	"bytes"
	"io"
	"strings"
	"testing"
)

func TestAsk(t *testing.T) {
	var errors bytes.Buffer
	in := strings.NewReader("yes\nno\n\nYrest")
	c := &Call{Name: "rm", In: in, Out: bufio.NewWriter(io.Discard), Err: &errors}
	for i, want := range []bool{true, false, false, true, false} {
		if got := c.Ask("remove %s", "x"); got != want {
			t.Errorf("answer %d: %v", i, got)
		}
	}
	if want := strings.Repeat("rm: remove x? ", 5); errors.String() != want {
		t.Errorf("the questions were %q", &errors)
	}
}
