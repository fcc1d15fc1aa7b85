package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// imitatedMake builds an image that depends on the file fixes and on the version.
const imitatedMake = `#!/bin/sh -e
echo "make $*"
[ "$1" != pins ] || exec test ! -e offline
test ! -e broken
mkdir -p build/install/slot share/corebox
echo "${2#*=}" | tee build/install/slot/version | cat - fixes >build/install/slot/corebox.efi
[ "$1" != install ] || cp -r build/install/slot share/corebox
`

func TestUpgradeBuildsOnlyWhatHasChanged(t *testing.T) {
	need.Programs(t, "flock")
	script, err := filepath.Abs("upgrade")
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(dir+"/make", []byte(imitatedMake), 0o755))
	const installs, compares = `make install VERSION=0\.6\.0\.\d{14}\n`, `make install-image \S+\n`
	for _, day := range [][2]string{
		{"mkdir bin; ln -s /bin/echo bin/nodectl; echo 1 >fixes", installs + "upgrade --now\n0"},
		{"true", compares + "upgrade --now\n0"},
		{"echo 2 >fixes; touch broken", compares + "1"},
		{"rm broken; touch offline", compares + installs + "upgrade --now\n.*may lack fixes.*\n1"},
	} {
		cmd := exec.Command("sh", "-c", day[0]+`; MAKE=./make "$0" . 0.6.0 --now; echo $?`, script)
		cmd.Dir = dir
		output, err := cmd.CombinedOutput()
		require.NoError(t, err)
		require.Regexp(t, "^make pins\n"+day[1]+"\n$", string(output), day[0])
	}
}
