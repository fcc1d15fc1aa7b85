package agent

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/extension"
	"github.com/corebox-os/corebox/pkg/disk/kargs"
	"github.com/corebox-os/corebox/pkg/update/config"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// An extensionNode is a root in a directory, with two mirrors of a repository, and a stand-in for systemd.
type extensionNode struct {
	Extensions
	t       *testing.T
	mirrors []string
	catalog extension.Catalog
	jobs    []string // starts and stops of the extensions' units
}

func newExtensionNode(t *testing.T) *extensionNode {
	t.Parallel()
	n := &extensionNode{t: t, mirrors: []string{t.TempDir(), t.TempDir()}}
	n.Extensions = Extensions{Root: t.TempDir(), Systemctl: n.systemctl}
	n.catalog = extension.Catalog{n.publish("iscsi", "1"), n.publish("zfs", "1")}
	catalog, err := json.Marshal(map[string]extension.Catalog{"extensions": n.catalog})
	require.NoError(t, err)
	n.write(n.path(extension.CatalogFile), string(catalog))
	var urls []string
	for _, dir := range n.mirrors {
		server := httptest.NewServer(http.FileServer(http.Dir(dir)))
		t.Cleanup(server.Close)
		urls = append(urls, server.URL)
	}
	n.write(n.path("etc/corebox/update.conf"), "REPOSITORY="+strings.Join(urls, ","))
	require.NoError(t, os.Symlink(filepath.Join(template.Dir, release.RootFile), n.path("etc/corebox/update-root.json")))
	return n
}

func (n *extensionNode) write(file, text string) {
	require.NoError(n.t, os.MkdirAll(filepath.Dir(file), 0o755))
	require.NoError(n.t, os.WriteFile(file, []byte(text), 0o644))
}

// publish makes an image that holds its name and its revision.
func (n *extensionNode) publish(name, revision string) extension.Extension {
	image := name + revision
	e := extension.Extension{Name: name, Size: int64(len(image)), SHA256: fmt.Sprintf("%x", sha256.Sum256([]byte(image))), Units: []string{name + ".service"}}
	for i := range n.mirrors {
		n.write(n.served(i, e), image)
	}
	return e
}

func (n *extensionNode) served(mirror int, e extension.Extension) string {
	return filepath.Join(n.mirrors[mirror], manifest.File{Name: e.FileName(), SHA256: e.SHA256}.Path())
}

func (n *extensionNode) systemctl(args ...string) error {
	switch line := strings.Join(args, " "); line {
	case "reset-failed " + extension.Unit:
	case "restart " + extension.Unit:
		return n.Sync(n.t.Context())
	case "reload-or-restart systemd-sysext.service":
		n.boot()
	default:
		n.jobs = append(n.jobs, line)
	}
	return nil
}

// boot merges what Link offers.
func (n *extensionNode) boot() {
	_ = n.Link() // as in the unit
	require.NoError(n.t, os.RemoveAll(n.path("usr/lib/extension-release.d")))
	links, err := os.ReadDir(n.path("run/extensions"))
	require.NoError(n.t, err)
	for _, link := range links {
		n.write(n.path("usr/lib/extension-release.d/extension-release."+strings.TrimSuffix(link.Name(), ".raw")), "")
	}
}

func (n *extensionNode) states() (states string) {
	all, err := n.List()
	require.NoError(n.t, err)
	for _, e := range all {
		states += e.Name + ":" + e.State + " "
	}
	return strings.TrimSpace(states)
}

func TestAddAndRemoveExtensions(t *testing.T) {
	n := newExtensionNode(t)
	require.ErrorContains(t, n.Add(t.Context(), []string{"iscsi", "zsf"}), "no extension zsf, only iscsi, zfs")
	require.Equal(t, "iscsi:available zfs:available", n.states())
	require.NoError(t, n.Add(t.Context(), []string{"iscsi"}))
	require.Equal(t, "iscsi:merged zfs:available", n.states())

	n.write(n.path(extension.ConfigDir, "group.conf"), "# for the pool\nzfs\n")
	require.ErrorContains(t, n.Check(), "zfs is not merged")
	require.NoError(t, n.Sync(t.Context()))
	require.NoError(t, n.Sync(t.Context()))
	require.NoError(t, n.Check())
	require.ErrorContains(t, n.Remove([]string{"iscsi", "zfs"}), "group.conf names it")
	require.Equal(t, "iscsi:merged zfs:merged", n.states())
	require.NoError(t, n.Remove([]string{"iscsi"}))
	require.Equal(t, "iscsi:available zfs:merged", n.states())
	require.Equal(t, []string{"--no-block start -- iscsi.service", "start -- iscsi.service", "--no-block start -- zfs.service", "stop -- iscsi.service"}, n.jobs)
}

func TestISCSIStaysWhileItHasSessions(t *testing.T) {
	n := newExtensionNode(t)
	require.NoError(t, n.Add(t.Context(), []string{"iscsi", "zfs"}))
	n.write(n.path("sys/class/iscsi_session/session1"), "")
	require.NoError(t, n.Remove([]string{"iscsi", "zfs"}))
	require.Equal(t, "iscsi:in-use zfs:available", n.states())
	require.Equal(t, "stop -- zfs.service", n.jobs[len(n.jobs)-1])

	n.write(n.path(extension.ConfigDir, "group.conf"), "iscsi")
	n.write(n.node().extensionStore().Path(n.catalog[0]), "iscsi9")
	require.ErrorIs(t, n.Link(), extension.ErrDamaged, "one that the node names is checked, in use or not")
}

func TestUnverifiedImageIsNoExtension(t *testing.T) {
	n := newExtensionNode(t)
	require.NoError(t, n.Add(t.Context(), []string{"zfs"}))
	n.write(n.path("etc/extensions/corebox-zfs.sysext.raw"), "")
	require.ErrorContains(t, n.Check(), "hides the extension zfs")
	require.Equal(t, "iscsi:available zfs:missing", n.states())
}

func TestAddExtensionFromAFile(t *testing.T) {
	n := newExtensionNode(t)
	require.NoError(t, os.Remove(n.path("etc/corebox/update.conf")))
	require.ErrorContains(t, n.Add(t.Context(), []string{"zfs"}), "no update repository")
	require.ErrorContains(t, n.Add(t.Context(), []string{n.served(0, n.publish("zfs", "2"))}), "not an extension of the version")
	require.NoError(t, n.Add(t.Context(), []string{n.served(0, n.catalog[1])}))
	require.Equal(t, "iscsi:available zfs:merged", n.states())
}

func TestDamagedExtensionIsFetchedAgain(t *testing.T) {
	n := newExtensionNode(t)
	zfs := n.catalog[1]
	require.NoError(t, n.Add(t.Context(), []string{"iscsi", "zfs"}))
	n.write(n.path(extension.ConfigDir, "typo.conf"), "zsf")
	for _, file := range []string{n.node().extensionStore().Path(zfs), n.served(0, zfs), n.served(1, zfs)} {
		n.write(file, "zfs9")
	}
	n.boot()
	require.Equal(t, "iscsi:merged zfs:missing zsf:unknown", n.states())
	require.FileExists(t, n.path(waitDropIn))
	err := n.Sync(t.Context())
	require.NoFileExists(t, n.path(waitDropIn))
	require.ErrorIs(t, err, extension.ErrDamaged)
	require.NotErrorIs(t, err, ErrExtensionConfig, "the unit would not try again")
	require.Equal(t, "iscsi:merged zfs:missing zsf:unknown", n.states())

	n.write(n.served(1, zfs), "zfs1")
	require.ErrorIs(t, n.Sync(t.Context()), ErrExtensionConfig)
	require.Equal(t, "iscsi:merged zfs:merged zsf:unknown", n.states())
}

func TestUpdateWaitsForItsExtensions(t *testing.T) {
	n := newExtensionNode(t)
	require.NoError(t, n.Add(t.Context(), []string{"zfs"}))
	a := n.node()
	var err error
	a.config, err = config.Load(n.Root)
	require.NoError(t, err)
	a.Log, a.record.Update = logrus.New(), &update{Image: payload.Image{Version: "2"}}
	a.validated, a.extensions = time.Now(), []string{"zfs"}
	a.followExtensions()
	require.NotZero(t, a.validated)
	n.write(n.path(extension.ConfigDir, "later.conf"), "iscsi")
	a.followExtensions()
	require.Zero(t, a.validated)

	stock := func(next ...extension.Extension) error {
		return a.stockExtensions(t.Context(), []string{"zfs", "zsf"}, next)
	}
	require.ErrorContains(t, stock(n.catalog[0]), "2 does not offer the extension zfs")
	second, third := n.publish("zfs", "2"), n.publish("zfs", "3")
	require.NoError(t, os.Remove(n.served(0, second)))
	require.NoError(t, os.Remove(n.served(1, second)))
	require.ErrorContains(t, stock(second), "2 needs the extension zfs: cannot download")

	store := a.extensionStore()
	require.NoError(t, stock(n.publish("zfs", "2")))
	require.NoError(t, store.Check(second))
	require.NoError(t, stock(n.catalog[0], third))
	kept, err := filepath.Glob(string(store) + "/*")
	require.NoError(t, err)
	require.ElementsMatch(t, []string{store.Path(n.catalog[1]), store.Path(third)}, kept)

	added := n.publish("network", "1")
	require.NoError(t, a.stockExtensions(t.Context(), []string{"network"}, extension.Catalog{added}))
	require.NoError(t, os.Remove(n.served(0, added)))
	require.NoError(t, os.Remove(n.served(1, added)))
	require.NoError(t, a.stockExtensions(t.Context(), []string{"network"}, extension.Catalog{added}), "the store has it")
	require.NoError(t, store.Check(added))
}

func TestCheckNoticesAModuleThatCannotBeLoaded(t *testing.T) {
	n := newExtensionNode(t)
	n.write(n.path(unsignedModules, "zfs.ko"), "module")
	require.ErrorContains(t, n.Check(), "zfs.ko cannot be loaded")
	require.NoError(t, n.ProvideModules())
	require.NoError(t, n.Check())
	n.write(n.path("proc/cmdline"), "quiet "+kargs.Signed)
	require.ErrorContains(t, n.Check(), "zfs.ko has no signature")
	signature := extension.ModuleSignature{Digest: sha256.Sum256([]byte("module")), Trailer: []byte("+signed")}
	require.NoError(t, provideModule(n.path(unsignedModules, "zfs.ko"), n.path(loadableModules, "zfs.ko"), []extension.ModuleSignature{signature}))
	require.NoError(t, n.Check())
}

func TestProvideModule(t *testing.T) {
	dir := t.TempDir()
	from, to := dir+"/zfs.ko", dir+"/loadable.ko"
	require.NoError(t, os.WriteFile(from, []byte("module"), 0o644))
	provided := func() string {
		data, err := os.ReadFile(to)
		require.NoError(t, err)
		return string(data)
	}
	other, own := extension.ModuleSignature{Trailer: []byte("+other")}, extension.ModuleSignature{Digest: sha256.Sum256([]byte("module"))}
	require.ErrorContains(t, provideModule(from, to, []extension.ModuleSignature{other, own}), "no signature")
	require.Equal(t, "module", provided())
	own.Trailer = []byte("+own")
	for _, signatures := range [][]extension.ModuleSignature{{other, own}, {own, other}} {
		require.NoError(t, provideModule(from, to, signatures))
		require.Equal(t, "module+own", provided())
	}
	require.NoError(t, provideModule(from, to, nil))
	require.Equal(t, "module", provided())
}
