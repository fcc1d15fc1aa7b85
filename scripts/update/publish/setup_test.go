package main

import (
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/release"
	"github.com/corebox-os/corebox/scripts/internal/publisher"
	"github.com/corebox-os/corebox/scripts/update/lab"
)

func fails(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got %v, want an error with %q", err, want)
	}
}

func contentOf(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	return string(text)
}

// inCheckout returns a run in an empty checkout, whose temporary files are the test's.
func inCheckout(t *testing.T) *run {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("rootfs", 0o755))
	t.Setenv("TMPDIR", t.TempDir())
	for _, name := range []string{"URL", "TO", "KEYS", "PLATFORMS", "SECURE_BOOT", "VENDOR_CA", "GITHUB", "EXPIRED", keysVariable} {
		t.Setenv(name, "")
	}
	return &run{terminal: lab.NewTerminal("test")}
}

// serve returns the URL of a web server for a directory.
func serve(t *testing.T, dir string) string {
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(server.Close)
	return server.URL
}

// keyNames lists the private keys below a directory, without their IDs.
func keyNames(t *testing.T, dir string) string {
	var names []string
	require.NoError(t, filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(name, ".key") {
			names = append(names, regexp.MustCompile(`[-.].*`).ReplaceAllString(filepath.Base(name), ""))
		}
		return err
	}))
	return strings.Join(names, " ")
}

func TestSetUpAndRenew(t *testing.T) {
	need.Long(t)
	r, site, keys := inCheckout(t), t.TempDir(), t.TempDir()
	server := httptest.NewServer(http.FileServer(http.Dir(site)))
	defer server.Close()
	for name, value := range map[string]string{"URL": server.URL + "/", "TO": site, "KEYS": "keys", "COREBOX_RELEASE_PASSPHRASE_ROOT": "the owner's"} {
		t.Setenv(name, value)
	}
	fails(t, r.setUp(), "from where they would be published")
	t.Setenv("KEYS", keys)
	require.NoError(t, r.setUp())
	first := contentOf(t, publisher.File)
	if got := keyNames(t, keys+"/offline"); got != "KEK PK root root root" {
		t.Errorf("the offline keys are %s", got)
	}
	for file, want := range map[string]string{"publish.secret": "db policy snapshot targets timestamp", "renew.secret": "snapshot timestamp"} {
		dir := t.TempDir()
		require.NoError(t, unpackSecret(contentOf(t, keys+"/"+file), dir))
		if got := keyNames(t, dir); got != want || strings.Contains(contentOf(t, dir+"/"+passphraseFile), "owner") {
			t.Errorf("%s has %s", file, got)
		}
	}

	require.NoError(t, os.RemoveAll(keys+"/offline"))
	t.Setenv("URL", "")
	env := contentOf(t, keys+"/env") + "export AWS_ACCESS_KEY_ID=mine\n"
	require.NoError(t, os.WriteFile(keys+"/env", []byte("mine"), 0o600))
	fails(t, r.setUp(), "which this set-up did not write")
	require.Equal(t, "mine", contentOf(t, keys+"/env"))
	require.NoError(t, os.WriteFile(keys+"/env", []byte(env), 0o600))
	require.NoError(t, r.setUp())
	require.Equal(t, env, contentOf(t, keys+"/env"))
	if again := contentOf(t, publisher.File); again != first || !strings.Contains(first, `"url": "`+server.URL+`"`) {
		t.Errorf("the set-up wrote\n%s\nand then\n%s", first, again)
	}
	t.Setenv("VENDOR_CA", keys+"/online/boot/KEK.crt")
	fails(t, r.setUp(), "only when the Secure Boot keys are created")
	t.Setenv("KEYS", t.TempDir())
	fails(t, r.setUp(), "cannot find the keys of this channel")
	require.NoFileExists(t, os.Getenv("KEYS")+"/online/passphrase")

	fails(t, r.renew(), "cannot sign without")
	secret, before := contentOf(t, keys+"/renew.secret"), contentOf(t, site+"/metadata/timestamp.json")
	t.Setenv(keysVariable, secret[:len(secret)/2])
	fails(t, r.renew(), "the whole content")
	t.Setenv(keysVariable, secret)
	require.NoError(t, r.renew())
	if contentOf(t, site+"/metadata/timestamp.json") == before || os.Getenv(keysVariable) != "" {
		t.Error("the timestamp is not renewed, or build steps would inherit the keys")
	}
	t.Setenv(keysVariable, secret)
	fails(t, r.job(), "content of publish.secret")
}

// A recovery that passed for complete without the Secure Boot keys would replace them, in the secret too.
func TestInterruptedRecoveryOfTheKeys(t *testing.T) {
	need.Long(t)
	r, keys := inCheckout(t), t.TempDir()
	for name, value := range map[string]string{"URL": serve(t, t.TempDir()), "TO": t.TempDir(), "KEYS": keys, "COREBOX_RELEASE_PASSPHRASE_ROOT": "the owner's"} {
		t.Setenv(name, value)
	}
	require.NoError(t, r.setUp())
	boot := filepath.Join(keys, "online", bootKeys)
	before := contentOf(t, boot+"/db.key")
	require.NoError(t, os.RemoveAll(keys+"/online"))
	require.NoError(t, os.Mkdir(keys+"/online", 0o700))
	require.NoError(t, os.WriteFile(boot, nil, 0o600)) // which stops the recovery after the release keys
	fails(t, r.setUp(), "cannot recover")
	require.NoError(t, os.Remove(boot))
	require.NoError(t, r.setUp())
	if contentOf(t, boot+"/db.key") != before {
		t.Error("the channel has another db key")
	}
}

func TestOwnersMishaps(t *testing.T) {
	need.Long(t)
	r, site, keys := inCheckout(t), t.TempDir(), t.TempDir()
	url := serve(t, t.TempDir())
	for name, value := range map[string]string{"URL": url + "/old", "TO": site, "KEYS": keys, "SECURE_BOOT": "no", "COREBOX_RELEASE_PASSPHRASE_ROOT": "the owner's"} {
		t.Setenv(name, value)
	}
	require.NoError(t, r.setUp())
	first, err := publisher.Read()
	require.NoError(t, err)
	secret := contentOf(t, keys+"/renew.secret")

	require.NoError(t, os.RemoveAll(keys+"/online"))
	t.Setenv("URL", url+"/new")
	require.NoError(t, r.setUp())
	moved, err := publisher.Read()
	require.NoError(t, err)
	if string(moved.Root) != string(first.Root) || !strings.Contains(contentOf(t, site+"/install.sh"), "site='"+url+"/new'") {
		t.Error("the channel has lost its root, or its script has the old address")
	}
	for want, s := range map[string]setup{"^$": {settings: *first}, "nodes read " + url + "/old": {settings: *moved}, "never trust": {settings: *first, isNew: true}} {
		if got := s.abandons(first); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("the warning is %q, want %s", got, want)
		}
	}

	if !(keyring{dir: keys + "/online"}).isFor(moved.Root) {
		t.Error("the keys pass for another channel's")
	}

	t.Setenv("TO", t.TempDir())
	fails(t, r.setUp(), "updatectl release mirror")
	t.Setenv("KEYS", t.TempDir())
	require.NoError(t, r.setUp())
	t.Setenv(keysVariable, secret)
	fails(t, r.renew(), "is another channel's")
}

func TestSecureBootTurnedOnWithoutKeys(t *testing.T) {
	r, keys := inCheckout(t), t.TempDir()
	for name, value := range map[string]string{"URL": serve(t, t.TempDir()), "TO": t.TempDir(), "KEYS": keys, "SECURE_BOOT": "no", "COREBOX_RELEASE_PASSPHRASE_ROOT": "the owner's"} {
		t.Setenv(name, value)
	}
	require.NoError(t, r.setUp())
	require.NoError(t, os.WriteFile(publisher.File, []byte(strings.Replace(contentOf(t, publisher.File), "false", "true", 1)), 0o644))
	t.Setenv(keysVariable, contentOf(t, keys+"/publish.secret"))
	fails(t, r.job(), "run 'make publisher' again")
}

func TestRenewalWarnsOnlyOfWhatItCannotRenew(t *testing.T) {
	now := time.Now()
	expiring := func(name string, days time.Duration) []release.Role {
		return []release.Role{{Name: name, Expires: now.Add(days * 24 * time.Hour)}}
	}
	if isShortLived(expiring("timestamp", 7), now) || !isShortLived(expiring("timestamp", 1), now) {
		t.Error("a daily job covers a week, and does not cover a day")
	}
	require.NoError(t, checkLasts(slices.Concat(expiring("timestamp", 7), expiring("snapshot", 7), expiring("root", 15), expiring("targets", 15)), now))
	fails(t, checkLasts(expiring("root", 13), now), "refresh --root")
	fails(t, checkLasts(expiring("targets", 13), now), "make publish")
}

func TestWrongSettings(t *testing.T) {
	inCheckout(t)
	for variables, want := range map[string]string{
		"":                                         "without its place",
		"URL=updates.example.com TO=/srv":          "the URL must be",
		"URL=https://u:p@example.com TO=/srv":      "without credentials",
		"URL=https://example.com/' TO=/srv":        "the URL must be",
		"URL=https://example.com TO=www":           "absolute path",
		"URL=oci://example.com/os PLATFORMS=arm64": "the platforms must be",
		"URL=oci://example.com/os SECURE_BOOT=0":   "yes or no",
	} {
		_, err := wantedSettings(func(name string) string {
			_, rest, _ := strings.Cut(" "+variables, " "+name+"=")
			value, _, _ := strings.Cut(rest, " ")
			return value
		})
		fails(t, err, want)
	}
	const place = `{"url": "https://example.com", "destination": "/srv"`
	for text, want := range map[string]string{
		`{"promote_after": "1d"}`:         `unknown field "promote_after"`,
		place + `, "keep": 5, "Keep": 3}`: `"Keep" is given twice`,
		place + "}\n" + `"keep": 5`:       "line 2",
		place + "}":                       "lacks the root",
		"":                                "line 1",
		place + `, "platforms": ["arm64/metal", "arm64/metal"]}`: "each named once",
	} {
		require.NoError(t, os.WriteFile(publisher.File, []byte(text), 0o644))
		_, err := readSettings()
		fails(t, err, want)
	}
}

func TestPayloadsAreCompressedBestUnlessALevelIsSet(t *testing.T) {
	r := inCheckout(t)
	require.NoError(t, os.Mkdir("build", 0o755))
	require.NoError(t, os.Symlink("/bin/sh", "build/corebox"))
	require.NoError(t, os.WriteFile("updatectl", []byte(`printf %s "$COREBOX_RELEASE_ZSTD" >program`), 0o644))
	t.Setenv("COREBOX_RELEASE_ZSTD", "")
	for level, want := range map[string]string{"": "zstd", "1": ""} {
		t.Setenv("ZSTD_CLEVEL", level)
		require.NoError(t, r.updatectl())
		require.Equal(t, want, contentOf(t, "program"))
	}
}
