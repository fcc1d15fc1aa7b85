package debian

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/debiantest"
)

func TestWhatExtensionsNeed(t *testing.T) {
	need.Programs(t, "apt-get")
	mirror := debiantest.New(t)
	for name, depends := range map[string]string{
		"tool": "perl, liba (>= 1) | libb, libvirtual", "liba": "libc6", "libb": "", "libc6": "liba", "perl": "libperl", "libperl": "",
		"linux-image-amd64": "linux-image-6.1+d-amd64 (= 1)", "linux-image-6.1+d-amd64": "", "linux-kbuild-6.1+d": "",
	} {
		mirror.Add(debiantest.Main, name, "1", depends)
	}
	archive := NewArchive(t.TempDir())
	libraries, err := archive.Libraries([]string{"tool"})
	require.NoError(t, err)
	require.Equal(t, []string{"liba", "libc6"}, libraries)
	current, err := archive.Current("linux-kbuild-ABI")
	require.NoError(t, err)
	require.Equal(t, "linux-kbuild-6.1+d linux-kbuild-ABI", current[0].Name+" "+current[0].Asked())
}
