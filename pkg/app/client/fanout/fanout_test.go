package fanout

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func FuzzDecode(f *testing.F) {
	examples := map[string]string{
		"":                                    "[] <nil>",
		"{\"N\":1}\n{\"N\":2}\n":              "[{1} {2}] <nil>",
		"{\"N\":1}\n{\"error\":\"why\"}\n{}":  "[{1}] why",
		"{\"N\":1}\n{\"N\"":                   "[{1}] cannot read the response",
		"{}\n{}\n{}\n":                        "[{0} {0}] the response has more than 2 lines",
		strings.Repeat(" ", maxObject) + "{}": "[] cannot read the response",
	}
	for body := range examples {
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body string) {
		var values []struct{ N int }
		err := decode(strings.NewReader(body), 2, func(value struct{ N int }) { values = append(values, value) })
		if got := fmt.Sprint(values, " ", err); len(values) > 2 || !strings.HasPrefix(got, examples[body]) {
			t.Errorf("%.50q: %s", body, got)
		}
	})
}

func TestANodesErrorIsToldFromABrokenConnection(t *testing.T) {
	ignore := func(struct{}) {}
	err := decode(strings.NewReader(`{"error": "no"}`), 1, ignore)
	require.Equal(t, Failure("no"), err)

	err = decode(iotest.ErrReader(io.ErrUnexpectedEOF), 1, ignore)
	require.Error(t, err)
	require.NotErrorAs(t, err, new(Failure))
}
