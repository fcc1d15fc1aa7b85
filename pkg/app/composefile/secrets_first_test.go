package composefile

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAMissingSecretIsFoundBeforeTheBuild(t *testing.T) {
	load := func(known ...string) error {
		r := readerOf(t, map[string]string{"Dockerfile": "FROM scratch", "compose.yaml": "{services: {web: {build: ., secrets: [token]}}, secrets: {token: {external: true}}}"})
		r.request.Secrets = known
		_, err := r.load(t.Context(), io.Discard)
		return err
	}
	require.ErrorContains(t, load("other"), "service web needs the secret token, which the cluster does not have")
	require.ErrorContains(t, load("token"), "cannot build web", "the host of this test has no engine")
}
