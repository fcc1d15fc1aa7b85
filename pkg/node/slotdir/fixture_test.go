package slotdir

import (
	"bytes"
	"crypto/sha256"
	"debug/pe"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/disk/uki"
	"github.com/corebox-os/corebox/pkg/node/liveimage"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

const extensionFile = "extensions/corebox-zfs.sysext.raw"

// An image is a slot directory with one extension, which is complete enough for a live system but does not boot.
type image struct {
	t            *testing.T
	dir, version string
	root         fstest.MapFS
}

func readFile(t *testing.T, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(name)
	require.NoError(t, err)
	return data
}

func writeFile(t *testing.T, name string, data []byte) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
	require.NoError(t, os.WriteFile(name, data, 0o755))
}

// newImage gives the root a binary that is the text "VERSION for PLATFORM".
func newImage(t *testing.T, version string, platform manifest.Platform) image {
	need.Programs(t, "mkfs.erofs")
	architecture := arch.Arch(platform.Architecture())
	machine := map[string]uint16{"x86-64": pe.IMAGE_FILE_MACHINE_AMD64, "arm64": pe.IMAGE_FILE_MACHINE_ARM64}[platform.Architecture()]
	stub := readFile(t, payloadtest.Slot(t, version, nil)+"/loader.efi")
	binary.LittleEndian.PutUint16(stub[0x44:], machine)
	extension := []byte("the extension of " + version)
	m := image{t: t, version: version, root: fstest.MapFS{
		"usr/bin/corebox":                   {Data: fmt.Appendf(nil, "%s for %s", version, platform)},
		architecture.Loader():               {Data: stub},
		"usr/share/corebox/extensions.json": {Data: fmt.Appendf(nil, `{"extensions": [{"name": "zfs", "size": %d, "sha256": "%x"}]}`, len(extension), sha256.Sum256(extension))},
	}}
	for _, name := range []string{"alias", "dep", "builtin"} {
		m.root["usr/lib/modules/6.1/modules."+name] = new(fstest.MapFile)
	}
	work := t.TempDir()
	require.NoError(t, os.CopyFS(work+"/tree", m.root))
	output, err := exec.Command("mkfs.erofs", "-x-1", "-Enoinline_data", work+"/root", work+"/tree").CombinedOutput()
	require.NoError(t, err, "%s", output)
	osRelease := fmt.Sprintf("ARCHITECTURE=%s\nVARIANT_ID=%s\n", architecture, platform.Flavor())
	m.dir = payloadtest.SlotWith(t, version, readFile(t, work+"/root"), payloadtest.Extras{OSRelease: osRelease})
	m.completeKernel(stub)
	writeFile(t, m.dir+"/loader.efi", stub)
	writeFile(t, m.dir+"/"+extensionFile, extension)
	return m
}

// completeKernel adds the sections that a live system is made from.
func (m image) completeKernel(stub []byte) {
	old := bytes.NewReader(readFile(m.t, m.dir+"/corebox.efi"))
	var sections []uki.Section
	for _, name := range []string{".osrel", ".cmdline", ".linux"} {
		data, err := uki.Read(old, name)
		require.NoError(m.t, err)
		sections = append(sections, uki.Section{Name: name, Data: data})
	}
	sections = append(sections, uki.Section{Name: ".uname", Data: []byte("6.1")}, uki.Section{Name: ".initrd", Data: []byte("early")})
	kernel, err := uki.Build(stub, sections)
	require.NoError(m.t, err)
	writeFile(m.t, m.dir+"/corebox.efi", kernel)
}

func (m image) section(name string) *io.SectionReader {
	data := readFile(m.t, m.dir+"/"+name)
	return io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
}

// writeISO returns the name that it was given.
func (m image) writeISO(name string) string {
	files, err := liveimage.Build(liveimage.Release{
		Version: m.version, UKI: readFile(m.t, m.dir+"/corebox.efi"), Root: m.section("root.erofs"), Tree: m.section("root.verity"),
		ReadFile: m.root.ReadFile, GRUB: make([]byte, 8000),
	})
	require.NoError(m.t, err)
	files.AddExtension(fmt.Sprintf("%.8x.raw", sha256.Sum256(readFile(m.t, m.dir+"/"+extensionFile))), m.section(extensionFile))
	require.NoError(m.t, files.WriteISO(name, liveimage.Boot{}, nil))
	return name
}

// requireIn compares every file of the image with that of a slot.
func (m image) requireIn(slot Slot) {
	m.t.Helper()
	for _, name := range []string{"version", "roothash", "root.erofs", "root.verity", "corebox.efi", "loader.efi", extensionFile} {
		require.True(m.t, bytes.Equal(readFile(m.t, m.dir+"/"+name), readFile(m.t, slot.Dir+"/"+name)), "%s differs", name)
	}
}

func newRepository(t *testing.T) release.Repository {
	dir := t.TempDir()
	r := release.Repository{Dir: dir + "/repository", Keys: release.NewKeys(dir+"/keys", "a long passphrase")}
	require.NoError(t, r.Init(release.InitOptions{Root: release.Quorum{Keys: 1}}))
	return r
}

func onChannel(name string) release.AddOptions {
	return release.AddOptions{Schedule: release.Schedule{Channels: []string{name}}}
}

// serve returns the URL of a web server for a directory.
func serve(t *testing.T, dir string) string {
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(server.Close)
	return server.URL
}
