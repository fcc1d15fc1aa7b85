package updatectl

import (
	"bufio"
	"bytes"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

func TestHelpVerb(t *testing.T) {
	for line, want := range map[string]string{
		"help":        "Usage: updatectl ",
		"help status": "Usage: updatectl status",
	} {
		var output bytes.Buffer
		c := &cli.Call{Name: "updatectl", Args: strings.Fields(line), Out: bufio.NewWriter(&output), Err: &output}
		if err := Main(c); err != nil {
			t.Errorf("%s: %v", line, err)
		}
		if err := c.Out.Flush(); err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(output.String(), want) {
			t.Errorf("%s printed %q, want %q first", line, &output, want)
		}
	}
}
