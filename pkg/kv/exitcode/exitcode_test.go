package exitcode

import (
	"errors"
	"fmt"
	"testing"
)

func TestCode(t *testing.T) {
	plain := errors.New("etcdserver: no leader")
	for _, test := range []struct {
		err  error
		want int
	}{
		{plain, Failure},
		{Errorf(BadArgs, "cannot go on: %w", plain), BadArgs},
		{fmt.Errorf("of the second member: %w", With(BadConnection, plain)), BadConnection},
		{With(Failure, Errorf(BadFeature, "unknown")), BadFeature},
	} {
		if got := Code(test.err); got != test.want {
			t.Errorf("%v: %d, want %d", test.err, got, test.want)
		}
	}
	if With(BadArgs, nil) != nil {
		t.Error("nil became an error")
	}
}
