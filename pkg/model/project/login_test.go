package project

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestALoginThatACredentialHelperHasIsNoLogin(t *testing.T) {
	for _, config := range []string{
		`{"auths": {"r.example": {}}, "credsStore": "osxkeychain"}`,
		`{"auths": {"https://r.example/v2/": {"auth": ""}, "other.example": {"auth": "YTpi"}}, "credsStore": "desktop"}`,
		`{"auths": {"r.example": {}}}`,
		"\ufeff" + `{"auths": {"r.example": {}}}` + "\r\n",
		`{"credHelpers": {"r.example": "ecr-login"}}`,
	} {
		_, err := FindLogin([]byte(config), "r.example/a")
		require.ErrorIs(t, err, ErrNoPassword, config)
		require.Equal(t, []string{"r.example"}, LoginsWithoutPassword([]byte(config)))
		login, err := FindLogin([]byte(config), "docker.io/library/a")
		require.NoError(t, err)
		require.Zero(t, login)
	}
}

func TestAnEmptyEntryDoesNotHideAPassword(t *testing.T) {
	config := []byte(`{"auths": {"docker.io": {}, "https://index.docker.io/v1/": {"auth": "YTpi"}}, "credsStore": "desktop"}`)
	login, err := FindLogin(config, "docker.io/library/a")
	require.NoError(t, err)
	require.Equal(t, Login{Username: "a", Password: "b"}, login)
	require.Empty(t, LoginsWithoutPassword(config))
	require.Empty(t, LoginsWithoutPassword([]byte("a password")))
}

func TestALoginInClearIsExplained(t *testing.T) {
	_, err := FindLogin([]byte(`{"auths": {"r.example": {"auth": "ann:hunter2"}}}`), "r.example/a")
	require.EqualError(t, err, `an "auth" in it is not USER:PASSWORD in base64`)
}
