//go:build full

package slotdir

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// goForLinux stands in for the publisher's Go. It builds the client for this host, with the packages that are compiled already.
const goForLinux = `#!/bin/sh -e
cd "$CHECKOUT"
unset GOOS GOARCH
GOFLAGS="$OWN_GOFLAGS $GOFLAGS,netgo,osusergo" CGO_ENABLED=1 exec "$OWN_GO" "$@"
`

// sshToAServer answers the first request, keeps the installer that it is sent, and fails at the rest.
const sshToAServer = `#!/bin/sh
case $* in
*' -- HOST sh') printf 'stage=another system\narchitecture=%s\nmemory=4000000\n' "$(cat ~/architecture)" ;;
*'gzip -dc'*) gzip -dc >~/installer ;;
*) echo 'this is no real server' >&2; exit 1 ;;
esac
`

func run(t *testing.T, dir string, env []string, script string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "/bin/sh", "-ec", script)
	cmd.Dir, cmd.Env = dir, env
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s\n%s", script, output)
	return string(output)
}

// publish sets a channel up as `make publisher` does, and gives it a release with the clients. It returns
// what the set-up has printed, and the directory with the release's downloads.
func publish(t *testing.T) (report, files string) {
	checkout, err := filepath.Abs("../../..")
	require.NoError(t, err)
	compiler, err := exec.LookPath("go")
	require.NoError(t, err)
	owner, site, keys := t.TempDir(), t.TempDir(), t.TempDir()
	writeFile(t, owner+"/bin/go", []byte(goForLinux))
	env := append(os.Environ(), "CHECKOUT="+checkout, "OWN_GO="+compiler, "OWN_GOFLAGS="+os.Getenv("GOFLAGS"), "CLIENTS=darwin-arm64 windows-amd64",
		"URL="+serve(t, site), "TO="+site, "KEYS="+keys, "GITHUB=", "PLATFORMS=", "SECURE_BOOT=no", "COREBOX_RELEASE_PASSPHRASE_ROOT=offline")
	report = run(t, owner, env, `mkdir rootfs; go -C "$CHECKOUT" build -ldflags='-s -w' -o "$PWD/publish" ./scripts/update/publish; ./publish setup`)
	run(t, owner, env, `cp "$CHECKOUT/LICENSE" .; PATH=$PWD/bin:$PATH "$CHECKOUT/scripts/release/clients" files 7`)

	r := release.Repository{Dir: site, Keys: release.NewKeys(keys+"/online/release", strings.TrimSpace(string(readFile(t, keys+"/online/passphrase"))))}
	for platform, downloads := range map[manifest.Platform]string{"x86-64/default": owner + "/files", "arm64/default": ""} {
		o := onChannel("stable")
		o.Files = downloads
		_, err := r.Add(t.Context(), newImage(t, "7", platform).dir, o)
		require.NoError(t, err)
	}
	return report, owner + "/files"
}

// TestOneDownloadAndNoCompiler runs the lines for the README on a host that says it is a Mac, up to the first step on the server.
func TestOneDownloadAndNoCompiler(t *testing.T) {
	need.Programs(t, "curl", "zip", "unzip")
	report, files := publish(t)
	t.Log(report)
	lines := regexp.MustCompile("(?s)```sh\n(.*?)```").FindStringSubmatch(report)
	require.NotNil(t, lines)

	home := t.TempDir()
	writeFile(t, home+"/usr/ssh", []byte(sshToAServer))
	writeFile(t, home+"/usr/uname", []byte("#!/bin/sh\necho Darwin arm64\n"))
	writeFile(t, home+"/usr/id", []byte("#!/bin/sh\necho 501\n"))
	run(t, home, nil, `for name in cat curl cut find gzip mkdir mktemp mv readlink rm sed sh sha256sum tar; do ln -s "$(command -v $name)" usr; done`)
	env := []string{"HOME=" + home, "PATH=" + home + "/usr"}
	for machine, platform := range map[string]string{"x86_64": "x86-64/default", "aarch64": "arm64/default"} {
		writeFile(t, home+"/architecture", []byte(machine))
		output := run(t, home, env, "{\n"+lines[1]+"} || true")
		require.Regexp(t, fmt.Sprintf("(?s)downloading corebox-7-darwin-arm64.tar.gz.*downloading 7 for %s.*live system of corebox 7.*no real server", platform), output)
		require.Equal(t, "7 for "+platform, string(readFile(t, home+"/installer")))
	}
	require.Contains(t, run(t, home, env, ".local/bin/nodectl netboot || true"), "with this client")
	run(t, home, nil, "unzip -p "+files+"/*.zip publisher.json | cmp - .local/share/corebox/publisher.json")
}
