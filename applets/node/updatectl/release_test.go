//go:build full

package updatectl

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/creack/pty"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

func TestReleaseVerbs(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("COREBOX_RELEASE_REPO", "www")
	t.Setenv("COREBOX_RELEASE_KEYS", "keys")
	t.Setenv(releasePassphraseVariable, "")
	// A line that begins with "!" must fail.
	run := func(line, want string) {
		t.Helper()
		line, fails := strings.CutPrefix(line, "!")
		var out strings.Builder
		c := &cli.Call{Name: "updatectl", Args: strings.Fields("release " + line), Out: bufio.NewWriter(&out), Err: &out}
		err := Main(c)
		_ = c.Out.Flush()
		if (err != nil) != fails || !regexp.MustCompile(want).MatchString(fmt.Sprint(out.String(), err)) {
			t.Fatalf("%s: %v\n%s\nwant %s", line, err, &out, want)
		}
	}
	run("! init", "no terminal.*--passphrase-file")
	t.Setenv(releasePassphraseVariable, "online")
	if err := os.WriteFile("secret", []byte("offline\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run("! init --threshold 0", "at least 1")
	run("! init --keys www/keys", "is published")
	run("init --root-keys 1 --expires 2d --passphrase-file root=secret", "root .* 1 of 1")
	run("add --required --channel stable "+payloadtest.Slot(t, "1.0", nil), `1.0 \(required\) .* stable`)
	run("add "+payloadtest.Slot(t, "1.1", nil), `(?s)1.0 \(.*on no channel`)
	run("! add --zstd /missing/zstd "+payloadtest.Slot(t, "1.2", nil), "/missing/zstd")
	require.NoError(t, os.CopyFS("files", fstest.MapFS{"a.iso": {Data: []byte("a")}, "a.raw": {}, "b.raw": {}}))
	run("add --files files "+payloadtest.Slot(t, "1.0", nil), "stable")
	run("download www", `a.iso +1B`)
	run("! download www .raw", "cannot choose among a.raw, b.raw")
	run("download www .iso", "wrote a.iso")
	run("! download www .iso", "exists")
	run("! download --release 1.1 www .iso", "cannot find any files")
	require.NoError(t, os.Remove("www/metadata/timestamp.json"))
	run("! list", "release repair")
	run("repair", "1.1")
	run("refresh --expires 2d", "timestamp")
	run("! promote 1.1", "takes VERSION CHANNEL")
	run("! promote 1.1 stable --start 01/02/2027", "with its zone")
	run("promote 1.1 stable --waves 10%", `stable \(10.0%\)`)
	run("pause 1.1", "paused at 10.0%")
	run("resume 1.1 stable", `stable \(10.0%\)`)
	run("! rotate timestamp", "root-.*wrong passphrase")
	t.Setenv(releasePassphraseVariable+"_ROOT", "offline")
	run("rotate timestamp", "rotated timestamp")
	run("! verify --valid-for 3d", "timestamp metadata expired")
	run("refresh --expires 7d", "timestamp")
	run("verify --valid-for 3d", "updates 1.0 to 1.1")
	run("! bundle 1.1 -", "name a file")
	run("bundle 1.1 file", "accept it until")
	run("! verify file", "--root")
	run("verify file --root www/metadata/1.root.json", "releases: 1")
	run("withdraw 1.1 --reason slow", "withdrawn: slow")
	run("list -o json", `"withdrawn":"slow"`)

	run("mirror www stale", "payloads copied: 3")
	run("verify stale", "the same as in the source")
	run("rollback 1.1", `(?s)slow \(rolled back to 1.0\).*stable: nodes that run it return to 1.0`)
	run("! verify stale", "lacks the rollback of 1.1")
	run("! verify --repo elsewhere --source www stale", "lacks the rollback of 1.1")
	run("! promote --repo stale 1.0 beta", "stale copy")
	run("! bundle --repo stale 1.0 old", "stale copy")
	run("! mirror www keys", "holds the key")
	run("restore --repo stale", "rolled back to 1.0")
	run("mirror stale www", "payloads copied: 0")

	development := payloadtest.SlotWith(t, "1.2", nil, payloadtest.Extras{OSRelease: "VARIANT_ID=metal\n", Parameters: " corebox.dev"})
	run("! add "+development, "--allow-development")
	run("add --allow-development --channel beta --waves 5% "+development, `(?s)1.2 \(development\) +x86-64/metal.*beta: 5% of the nodes now`)
	run("! promote --allow-development --start now 1.2 beta", "--waves 5%")
	run("! pause --platform x86-64/default 1.2", "cannot find the release")
	run("! pause --platform= 1.2", "empty --platform")
	run("list 1.2", "schedule of 1.2 for x86-64/metal")
	run("prune --keep 1 --dry-run", "files to delete: 0")

	run("refresh --root --request request", "published nothing")
	run("sign --dry-run request", `(?s)root 3, valid until.*kept.*0 of 1 signatures`)
	run("! accept request", "more holders")
	run("sign request", "1 of 1 by the current")
	run("accept request", "published the root")
	run("key targets", "BEGIN PUBLIC KEY")
	run("! rotate targets --public-key targets=secret", "not a PEM block")
}

func TestReleasePassphraseFromTerminal(t *testing.T) {
	t.Setenv(releasePassphraseVariable, "")
	keyboard, tty, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = keyboard.Close(), tty.Close() }()
	p := releasePassphrases{call: &cli.Call{In: tty, Err: tty}}
	screen := bufio.NewReader(keyboard)
	for _, c := range []struct {
		prompt release.Prompt
		typed  []string
		want   string
	}{
		{release.Prompt{New: true}, []string{"secret1\r", "secret1\r"}, "secret1"},
		{release.Prompt{New: true}, []string{"\r"}, "secret1"},
		{release.Prompt{}, nil, "secret1"},
		{release.Prompt{Retry: true}, []string{"secret2\r"}, "secret2"},
		{release.Prompt{New: true}, []string{"secret3\r", "secret4\r"}, "the passphrases differ"},
		{release.Prompt{Retry: true}, []string{"\x03"}, "no passphrase was entered"},
	} {
		result := make(chan string, 1)
		go func() {
			if got, err := p.get(c.prompt); err != nil {
				result <- err.Error()
			} else {
				result <- string(got)
			}
		}()
		for _, keys := range c.typed {
			if shown, err := screen.ReadString(':'); err != nil || strings.Contains(shown, "secret") {
				t.Fatalf("the terminal shows %q, %v", shown, err)
			}
			_, _ = io.WriteString(keyboard, keys)
		}
		if got := <-result; got != c.want {
			t.Errorf("typed %q: got %q, want %q", c.typed, got, c.want)
		}
	}
}
