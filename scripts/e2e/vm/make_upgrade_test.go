//go:build full

package vm_test

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/scripts/vm"
)

// cloneWithOldPins makes $1/clone, a clone of this checkout's files that is one commit behind its origin. That
// commit raises the version. The packages that both pin are those of an earlier release, so Debian has fixes for them.
const cloneWithOldPins = `
commit() { git add -A; git -c user.name=Owner -c user.email=owner@example.org commit -qm "$1"; }
git init -q "$1/origin"
git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$1/origin"
git archive "$(scripts/released commit 0.6.0)" rootfs/packages.lock rootfs/packages-arm64.lock | tar -x -C "$1/origin"
(cd "$1/origin"; commit 'Import the source'; git clone -q . ../clone; echo 99.0 >VERSION; commit 'Raise the version')
mkdir "$1/clone/build"
cp -a --reflink=auto build/apt* "$1/clone/build"
`

// writeVulnerabilities makes up two: one without a fix in a function that the binary has, and one with a fix in
// a function that it lacks.
func (w *workstation) writeVulnerabilities() {
	const module, modified = "golang.org/x/crypto", `"modified": "2000-01-01T00:00:00Z"`
	w.write("vulndb/index/db.json", "{"+modified+"}")
	w.write("vulndb/index/modules.json", fmt.Sprintf(`[{"path": %q, "vulns": [{"id": "GO-2000-0001", %s}, {"id": "GO-2000-0002", %[2]s}]}]`, module, modified))
	for id, v := range map[string]struct{ function, fix string }{"GO-2000-0001": {"NewServerConn", ""}, "GO-2000-0002": {"Absent", `, {"fixed": "0.999.0"}`}} {
		w.write("vulndb/ID/"+id+".json", fmt.Sprintf(`{"id": %q, %s, "details": "Made up for a test.", "affected": [{"package": {"name": %q, "ecosystem": "Go"},
			"ranges": [{"type": "SEMVER", "events": [{"introduced": "0"}%s]}],
			"ecosystem_specific": {"imports": [{"path": "%[3]s/ssh", "symbols": [%[5]q]}]}}]}`, id, modified, module, v.fix, v.function))
	}
}

// makeUpgrade runs the daily command with this host's caches and this test's Go. It returns the output.
func (w *workstation) makeUpgrade(variables ...string) string {
	cache, err := os.UserCacheDir()
	require.NoError(w.t, err)
	cmd := exec.CommandContext(w.t.Context(), "make", append([]string{"upgrade", "PREFIX=" + w.home, "VULNDB=../vulndb"}, variables...)...)
	cmd.Dir = w.home + "/clone"
	cmd.Env = append(cmd.Environ(), "HOME="+w.home, "XDG_CONFIG_HOME=", "XDG_CACHE_HOME="+cache, "PATH="+w.home+"/bin:"+os.Getenv("PATH"),
		"GOTOOLCHAIN="+runtime.Version(), "MAKEFLAGS=", "SUDO_UID=")
	for _, name := range []string{"GOENV", "GOPATH"} {
		cmd.Env = append(cmd.Env, name+"="+strings.TrimSpace(command(w.t, exec.Command("go", "env", name))))
	}
	var output strings.Builder
	cmd.Stdout = io.MultiWriter(&output, w.t.Output())
	cmd.Stderr = cmd.Stdout
	start := time.Now()
	require.NoError(w.t, cmd.Run())
	w.t.Logf("make upgrade took %v", time.Since(start).Round(time.Second))
	return output.String()
}

// TestMakeUpgradeFromThePreviousRelease starts with a workstation and a node of that release, and a site under HTTPS. Nothing is a
// stand-in but the vulnerability database and the CA, which runs in the guest.
func TestMakeUpgradeFromThePreviousRelease(t *testing.T) {
	w, checkout := newEmptyWorkstation(t), filepath.Dir(build)
	command(t, exec.Command("sh", "-ec", `cd "$0"; make -C "$(scripts/released binary "$2")/.." -o build install PREFIX="$1"`+cloneWithOldPins, checkout, w.home, version.Previous))
	w.writeVulnerabilities()
	files := httpsFiles(t)
	w.expect("qemu-img convert -O raw share/corebox/corebox.qcow2 disk.raw", "<nil>")
	n := start(t, vm.Config{Image: w.home + "/disk.raw", SSHPort: w.port, Memory: 1536, Secrets: map[string]string{"ssh.authorized_keys.core": w.publicKey}})
	n.up()
	onNode := func(script, want string) {
		t.Helper()
		w.write("script", script)
		w.expect("ssh core@server sh -e <script", want+"\n<nil>")
	}
	w.write("https.tar", string(files))
	w.expect("ssh core@server tar -x <https.tar", "<nil>")
	onNode("sudo env VALIDITY=7776000 sh https.sh prepare </dev/null; sudo sh https.sh first_deploys </dev/null; grep ^VERSION_ID /etc/os-release", "="+version.Previous)
	// The CA does not come back after the reboot, so only the stored certificate can pass.
	serves := awaiting("curl -sf --cacert root.pem https://shop.test") + "; echo"
	onNode(serves, "s1 for 127.0.0.1")
	w.expect("nodectl context add site ssh://core@server; nodectl context use site", "<nil>")

	output := w.makeUpgrade("PULL=yes")
	require.Regexp(t, `(?s)linux-image-amd64 \S+ -> .*It has booted.*Installing.*GO-2000-0001.*: runs `+regexp.QuoteMeta(version.Previous)+`, and gets 99\.0\.\d{14}\n.*: runs 99\.0\.\d{14}\n`, output)
	require.NotContains(t, output, "GO-2000-0002")
	kernel := regexp.MustCompile(`linux-image-amd64 \S+ -> ([0-9.]+)`).FindStringSubmatch(output)[1]
	onNode("uname -r", regexp.QuoteMeta(kernel)+`\S+`)
	onNode(serves, "s1 for 127.0.0.1")
	onNode("cat /proc/sys/kernel/random/boot_id >boot; cat /usr/lib/corebox/source-date", `\d{4}-\d\d-\d\d`)

	t.Log("a day without changes")
	output = w.makeUpgrade()
	require.Regexp(t, `(?s)Nothing has changed.*is up to date\n`, output)
	require.NotRegexp(t, "Comparing|cannot", output)
	onNode("cmp /proc/sys/kernel/random/boot_id boot; sudo ls /var/lib/corebox/update/confirmed", "confirmed")
	w.expect("git -C clone status --porcelain", "^<nil>")
	w.expect("appctl status -p shop", "<nil>")
}
