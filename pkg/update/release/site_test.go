package release

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestSite(t *testing.T) {
	need.Programs(t, "curl")
	r, home := clone(t, template), t.TempDir()
	server := httptest.NewServer(http.FileServer(http.Dir(r.Dir)))
	defer server.Close()
	shell := func(script string, succeeds bool, want string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
		cmd.Dir, cmd.Env = home, []string{"PATH=" + os.Getenv("PATH"), "PREFIX=" + home + "/prefix", "SITE=" + server.URL, "WWW=" + r.Dir}
		output, err := cmd.CombinedOutput()
		if (err == nil) != succeeds || !regexp.MustCompile(want).Match(output) {
			t.Fatalf("%s: %v, want %s:\n%s", script, err, want, output)
		}
	}
	for _, version := range []string{"1", "2"} {
		shell(`v=`+version+`; mkdir -p $v c/bin; echo "echo version $v" >c/bin/corebox; ln -sf corebox c/bin/box; echo shared >$v/linux_6.source.tar
			for arch in amd64 arm64; do tar -czf $v/corebox-$v-linux-$arch.tar.gz c; done`, true, "")
		add(t, r, version, AddOptions{Schedule: on("stable"), Files: filepath.Join(home, version), Site: server.URL})
	}
	const install = `curl -fsS "$SITE/install.sh" | sh; sh prefix/bin/box`
	shell(`mkdir -m 700 prefix mine; ln -s ../mine prefix/bin; `+install+`; stat -c %a prefix mine; ls mine`, true, "version 2\n700\n700\nbox\ncorebox")
	const check = `for link in $(curl -fsS "$SITE/" | sed -n 's/.*href="\(files[^"]*\)".*/\1/p') targets.pem; do curl -fsSO "$SITE/$link"; done
		openssl pkeyutl -verify -pubin -inkey targets.pem -rawin -in SHA256SUMS -sigfile SHA256SUMS.sig; sha256sum -c SHA256SUMS`
	const good = "(?s)Verified Successfully.*corebox-2-linux-amd64.tar.gz: OK.*linux_6.source.tar: OK"
	shell(check, true, good)
	require.NoError(t, r.RotateWith([]string{"targets"}, Quorum{}, nil))
	shell(`mv targets.pem old.pem; `+check+`; ! cmp old.pem targets.pem`, true, good)
	require.NoError(t, second(r.Prune(PruneOptions{Keep: 2}))) // the old signatures, which a mirror does not take

	mirror := &Repository{Dir: t.TempDir()}
	require.NoError(t, second(mirror.Mirror(t.Context(), r.Dir, MirrorOptions{})))
	verified(t, mirror)
	shell(`diff -r -x .lock "$WWW/files" `+mirror.Dir+`/files; cmp "$WWW/index.html" `+mirror.Dir+"/index.html", true, "")

	require.NoError(t, r.Pause("2"))
	shell(install, true, "version 1")
	file, err := DownloadFile(t.Context(), r.Dir, t.TempDir(), FileOptions{Suffix: "amd64.tar.gz"})
	require.NoError(t, err)
	shell("cmp 1/corebox-1-linux-amd64.tar.gz "+file, true, "")
	shell(`rm prefix/bin/box; echo 'echo mine' >prefix/bin/box; `+install, false, "belongs to another program")

	shell(`rm -r prefix; for f in "$WWW"/files/*/corebox-1-*; do printf x | dd of="$f" bs=1 seek=9 conv=notrunc status=none; done; `+install, false, "does not match its checksum")
	shell("test ! -e prefix", true, "")
	fails(t, second(DownloadFile(t.Context(), r.Dir, t.TempDir(), FileOptions{Suffix: "amd64.tar.gz"})), "does not match its signed hash")
	fails(t, second(Verify(t.Context(), r.Dir, VerifyOptions{Version: "1"})), "corebox-1-linux-amd64.tar.gz")
	require.NoError(t, second(Verify(t.Context(), r.Dir, VerifyOptions{Version: "2"})))
	require.NoError(t, second(Verify(t.Context(), r.Dir, VerifyOptions{Version: "1", Platform: "arm64/default"})))

	require.NoError(t, r.Withdraw("1", "broken"))
	shell(install, false, "cannot find a stable release")
	require.NoError(t, r.Resume("2"))
	require.NoError(t, second(r.Prune(PruneOptions{Keep: 1})))
	shell(`cd "$WWW"; echo $(find files -type f -name '*linux*' -printf '%f\n' | sort)`, true, "^corebox-2-linux-amd64.tar.gz corebox-2-linux-arm64.tar.gz linux_6.source.tar\n$")

	require.NoError(t, os.WriteFile(home+"/1/a'b", nil, 0o644))
	fails(t, second(r.Add(t.Context(), slot(t, "3"), AddOptions{Files: home + "/1"})), "invalid size, hash or name")
	fails(t, second(r.Add(t.Context(), slot(t, "3"), AddOptions{Site: "https://example.com/$(id)"})), "cannot use the site")
}
