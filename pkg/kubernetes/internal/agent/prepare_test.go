package agent

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
)

// fakeBox puts a box on the PATH that fails for arguments that match a pattern. It returns the calls so far.
func fakeBox(t *testing.T, failing string) func() []string {
	dir := t.TempDir()
	script := "#!/bin/sh\necho \"$*\" >>" + dir + "/calls\ncase $* in " + failing + ") exit 1 ;; esac\n"
	require.NoError(t, os.WriteFile(dir+"/box", []byte(script), 0o700))
	t.Setenv("PATH", dir)
	return func() []string { return strings.Split(readText(dir+"/calls"), "\n") }
}

func pinned(role plan.Role) *round {
	images := map[string]string{"registry.test/kube-apiserver:v1": "sha256:a", "registry.test/pause:3": "sha256:b"}
	return &round{self: plan.Member{Role: role}, cluster: plan.Cluster{Spec: plan.Spec{Registry: "mirror.test"}, Progress: plan.Progress{Images: images}}}
}

func TestImagesArePulledOnlyByTheirPinnedDigest(t *testing.T) {
	pause := []string{"pull --quiet mirror.test/pause@sha256:b", "tag mirror.test/pause@sha256:b registry.test/pause:3"}
	apiServer := []string{"pull --quiet mirror.test/kube-apiserver@sha256:a", "tag mirror.test/kube-apiserver@sha256:a registry.test/kube-apiserver:v1"}
	for role, want := range map[plan.Role][]string{plan.Worker: pause, plan.ControlPlane: append(apiServer, pause...)} {
		calls := fakeBox(t, "nothing")
		_, err := pinned(role).pullImages(t.Context())
		require.NoError(t, err)
		require.Equal(t, want, calls())
	}
	for failing, wantCalls := range map[string]int{"pull*": 1, "tag*": 2} {
		calls := fakeBox(t, failing)
		_, err := pinned(plan.ControlPlane).pullImages(t.Context())
		require.Error(t, err)
		require.Len(t, calls(), wantCalls)
	}
}

func TestRegistryWithoutAnImageIsNotAccepted(t *testing.T) {
	fakeBox(t, "pull*pause*")
	require.Error(t, pinned(plan.ControlPlane).checkRegistry(t.Context()))
}
