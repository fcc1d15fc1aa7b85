package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAnImageStaysForADeployThatHasOnlyPulledIt(t *testing.T) {
	root := t.TempDir()
	shop, blog := projectdir.Local{Root: root, Group: "shop"}, projectdir.Local{Root: root, Group: "blog"}
	plain := project.Pack(spec.Encode(project.Service{Images: []project.Image{{Pinned: "web:2@sha256:1"}}}))
	require.NoError(t, blog.StoreDefinition("web", plain, nil))
	require.Equal(t, "blog", otherUser(shop, "web:latest@sha256:1"))
	require.Empty(t, otherUser(shop, "web:2@sha256:2"))
	require.Empty(t, otherUser(blog, "web:2@sha256:1"))
}
