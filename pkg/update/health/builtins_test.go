package health

import (
	"context"
	"errors"
	"os/exec"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestBuiltinsAgreeWithTheShell(t *testing.T) {
	builtins := Builtins{
		"true":  func(context.Context) error { return nil },
		"false": func(context.Context) error { return errors.New("no") },
	}
	passes := func(line string) bool { return builtins.Run(t.Context(), []Check{{Commands: []string{line}}}) == nil }
	conditions := []string{"", "test -e /dev || ", "test ! -e /dev || ", "[ -e /dev/absent ] || ", "[ ! -e /dev/absent ] || "}
	for _, condition := range append(conditions, "[ -e /dev || ", "test ! -e /de? || ") {
		for _, command := range []string{"true", "false", "true; false", "true && false", "{ cat /dev/null; false; }"} {
			line := condition + command
			require.Equal(t, exec.Command("sh", "-c", line).Run() == nil, passes(line), line)
		}
	}
	t.Setenv("PATH", "")
	for _, condition := range conditions {
		require.True(t, passes(condition+"true"), "%q needs a shell", condition)
	}
}

func TestAHangingCheckHidesNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := Builtins{"pass": context.Context.Err, "hang": func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		}}
		checks := []Check{{Name: "a", Commands: []string{"hang"}}, {Name: "b", Commands: []string{"pass"}}}
		require.Equal(t, []string{"a"}, b.Failing(t.Context(), checks))
	})
}
