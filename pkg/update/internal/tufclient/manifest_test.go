package tufclient

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/theupdateframework/go-tuf/v2/metadata"
)

func TestAnotherProjectsRepositoryIsRefused(t *testing.T) {
	_, _, err := new(Client).readManifest(t.Context(), nil, metadata.TargetsType{})
	require.ErrorContains(t, err, "not a corebox repository")
}
