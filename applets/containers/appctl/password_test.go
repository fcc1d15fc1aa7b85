package appctl

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAFirstSettingOffersAPassword(t *testing.T) {
	copying := func(question string) (string, error) {
		return regexp.MustCompile(`\b[a-z2-7]{26}\b`).FindString(question), nil
	}
	first, err := choosePassword(copying, true)
	require.NoError(t, err)
	require.Len(t, first, 26)
	second, err := choosePassword(copying, true)
	require.NoError(t, err)
	require.NotEqual(t, first, second)

	_, err = choosePassword(func(string) (string, error) { return "", nil }, true)
	require.ErrorContains(t, err, "differ", "the owner has not shown a copy")
	own, err := choosePassword(func(string) (string, error) { return "of the owner", nil }, true)
	require.NoError(t, err)
	require.Equal(t, "of the owner", own)
	none, err := choosePassword(copying, false)
	require.NoError(t, err)
	require.Empty(t, none, "a later setting has a password already")
}
