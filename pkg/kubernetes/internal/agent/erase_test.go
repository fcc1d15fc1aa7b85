package agent

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/google/nftables"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
	"github.com/corebox-os/corebox/pkg/testbed/roottest"
)

// A scriptedNode has a root and a network of its own, and shell scripts for its programs.
type scriptedNode struct {
	*roottest.Root
	t *testing.T
}

func newScriptedNode(t *testing.T) scriptedNode {
	n := scriptedNode{roottest.Enter(t), t}
	require.NoError(t, unix.Unshare(unix.CLONE_NEWNET))
	n.OnHost(func() { // the shell, which the scripts need
		for _, dir := range []string{"/usr", "/bin", "/lib", "/lib64"} {
			if exists(dir) {
				n.Mkdir(dir)
				require.NoError(t, unix.Mount(dir, n.Dir+dir, "", unix.MS_BIND, ""))
				require.NoError(t, unix.Mount("", n.Dir+dir, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""))
			}
		}
	})
	t.Setenv("PATH", "/scripts")
	n.script("/scripts/box", "")
	return n
}

// script makes a program that notes its calls.
func (n scriptedNode) script(path, body string) {
	n.Write(path, "#!/bin/sh\necho \"${0##*/} $*\" >>/calls\n"+body+"\n")
	require.NoError(n.t, os.Chmod(path, 0o755))
}

// calls returns those since its last call.
func (n scriptedNode) calls() string {
	text := readText("/calls")
	n.Write("/calls", "")
	return strings.ReplaceAll(text, "\n", "; ")
}

func TestPruneKeepsWhatItsVersionsNeed(t *testing.T) {
	n := newScriptedNode(t)
	kept := plan.Version{Minor: 34}
	n.Write(versionDir(kept)+"/images", "pause:3\napi:34")
	n.Write(programsDir+"/v1.33.0/images", "pause:3\napi:33")
	n.Write(programsDir+"/v1.32.0/images", "pause:3")
	require.NoError(t, prune(t.Context(), kept))
	require.Equal(t, "box rmi api:33", n.calls())
	left, err := os.ReadDir(programsDir)
	require.NoError(t, err)
	require.Len(t, left, 1)
	require.DirExists(t, versionDir(kept))
}

func TestAResetStopsWhileAnythingIsLeft(t *testing.T) {
	n := newScriptedNode(t)
	n.Write(joinedFile, "worker")
	n.Write(programsDir+"/v1.34.0/images", "api:34")
	n.script("/opt/bin/kubeadm", "")
	refuses := func(want string) {
		t.Helper()
		require.ErrorContains(t, new(round).reset(t.Context()), want)
		require.FileExists(t, begunFile)
		require.DirExists(t, programsDir+"/v1.34.0")
	}
	refuses("has left files")
	require.Contains(t, n.calls(), "kubeadm reset --force")
	n.Remove(joinedFile)
	n.script("/scripts/box", "echo 0123456789ab")
	refuses("has left pods running")
	n.script("/scripts/box", "exit 1")
	refuses("box: exit status 1")
	n.script("/scripts/box", "")
	n.script(currentDir+"/kubeadm", "exit 2")
	refuses("kubeadm: exit status 2")
}

func TestAResetRemovesOnlyWhatIsKubernetes(t *testing.T) {
	n := newScriptedNode(t)
	ours := []string{serviceFile, scriptedService, networkFile, programsDir + "/v1.34.0/images"}
	for _, file := range append(ours, "/etc/cni/net.d/05-other.conflist", "/root/.kube/other") {
		n.Write(file, "api:34")
	}
	n.Symlink(adminConfig, rootConfig)
	tables := new(nftables.Conn)
	for _, name := range []string{"kube-proxy", "corebox"} {
		tables.AddTable(&nftables.Table{Family: nftables.TableFamilyIPv4, Name: name})
	}
	require.NoError(t, tables.Flush())
	require.NoError(t, netlink.LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "cni0"}}))

	require.NoError(t, new(round).reset(t.Context()))
	require.Contains(t, n.calls(), "box rmi api:34")
	for _, file := range append(ours, programsDir, rootConfig, begunFile) {
		require.False(t, exists(file), file)
	}
	require.FileExists(t, "/etc/cni/net.d/05-other.conflist")
	_, err := netlink.LinkByName("cni0")
	require.Error(t, err)
	left, err := tables.ListTables()
	require.NoError(t, err)
	require.Len(t, left, 1)
	require.Equal(t, "corebox", left[0].Name)

	n.Symlink("other", rootConfig)
	require.NoError(t, new(round).reset(t.Context()))
	require.True(t, exists(rootConfig))
}

func TestAnImageIsPinnedOnce(t *testing.T) {
	n, store := newScriptedNode(t), kvtest.New()
	r := &round{agent: &agent{store: store.Client()}}
	r.cluster.Progress.Images = map[string]string{"registry.test/pause:3": "sha256:old", "registry.test/unused:1": "sha256:x"}
	n.script(r.kubeadm(), "echo registry.test/pause:3 registry.test/api:34")
	pins := func() map[string]string {
		require.NoError(t, r.pin(t.Context()))
		var p plan.Progress
		require.NoError(t, json.Unmarshal(store.Keys[layout.KubernetesSetup+"progress"].GetValue(), &p))
		return p.Images
	}
	require.ErrorContains(t, r.pin(t.Context()), "names no digest")
	require.Empty(t, store.Keys)
	n.script("/scripts/box", `printf 'Pulling\nDigest: sha256:new\nStatus: done\n'`)
	require.Equal(t, map[string]string{"registry.test/pause:3": "sha256:old", "registry.test/api:34": "sha256:new"}, pins())
	r.cluster.Spec.Programs = map[string]string{"amd64/" + plan.ImageArchive: "its hash"}
	require.Equal(t, map[string]string{"registry.test/pause:3": "sha256:old", "registry.test/api:34": ""}, pins())
}

func TestABundleIsLoadedOnlyWithItsPinnedHash(t *testing.T) {
	n, r := newScriptedNode(t), pinned(plan.Worker)
	archive := "/bundle/" + r.cluster.Spec.Version.String() + "/bin/linux/" + runtime.GOARCH + "/" + plan.ImageArchive
	r.cluster.Spec.Mirror = "/bundle"
	r.cluster.Spec.Programs = map[string]string{runtime.GOARCH + "/" + plan.ImageArchive: fmt.Sprintf("%x", sha256.Sum256([]byte("images")))}
	n.Mkdir(programsDir)
	n.Write(archive, "other images")
	_, err := r.loadImages(t.Context())
	require.ErrorContains(t, err, "the cluster has pinned")
	require.Empty(t, n.calls())

	n.Write(archive, "images")
	n.script("/scripts/box", `[ "$1" = load ]`)
	_, err = r.loadImages(t.Context())
	require.ErrorContains(t, err, "the bundle lacks an image")
	require.Contains(t, n.calls(), "box load --quiet --input "+programsDir+"/"+plan.ImageArchive)
	require.NoFileExists(t, programsDir+"/"+plan.ImageArchive)
}
