package registry

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/box/image/signature"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestAStoredImageIsPulledOnlyUnderTheCurrentPolicy(t *testing.T) {
	need.Root(t)
	tag := serve(t, plain)
	require.NoError(t, remote.Write(tag, imagetest.Image(t, map[string]string{"hello": "one"})))
	c := Client{Store: imagetest.Store(t), Policy: filepath.Join(t.TempDir(), "policy.json")}
	pull := func(policy string) error {
		require.NoError(t, os.WriteFile(c.Policy, []byte(policy), 0o600))
		_, err := c.Pull(t.Context(), tag, nil, image.Platform(), silent)
		return err
	}
	require.NoError(t, pull(`{"default": [{"type": "insecureAcceptAnything"}]}`))
	require.ErrorIs(t, pull(`{"default": [{"type": "insecureAcceptAnything"}, {"type": "reject"}]}`), signature.ErrRefused)
	require.Error(t, pull(`{"default": [`))
}
