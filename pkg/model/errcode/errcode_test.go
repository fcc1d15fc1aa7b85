package errcode

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACauseSurvivesWrappingAndTheWire(t *testing.T) {
	err := Cause{Service: "db"}.Mark(fmt.Errorf("service db %w", Crashed.Mark(io.EOF)))
	err = errors.Join(errors.New("first"), fmt.Errorf("n1: %w", err))
	require.ErrorIs(t, err, io.EOF)
	arrived := CauseOf(err).Received(err.Error())
	require.EqualError(t, arrived, "first\nn1: service db EOF")
	require.Equal(t, Cause{Code: Crashed, Service: "db"}, CauseOf(arrived))
	require.ErrorIs(t, arrived, Crashed)
	require.NotErrorIs(t, arrived, Unhealthy)
	require.Equal(t, Cause{Code: BadSnapshot, Service: "db"}, CauseOf(BadSnapshot.Mark(err)))
}

func TestNoErrorHasNoCode(t *testing.T) {
	require.NoError(t, Crashed.Mark(nil))
	require.NoError(t, Crashed.Received(""))
	require.Empty(t, Of(nil))
}

func TestATextWithoutACodeIsOther(t *testing.T) {
	require.Equal(t, Cause{Code: Other}, CauseOf(Cause{}.Received("service db is unhealthy")))
}

func TestTheWordsOfThisReleaseDecideNothing(t *testing.T) {
	err := errors.New("service db has printed: cannot get the image")
	require.Equal(t, Cause{Code: Other}, CauseOf(CauseOf(err).Received(err.Error())))
}
