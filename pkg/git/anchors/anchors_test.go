package anchors

import (
	"encoding/pem"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/corebox-os/corebox/pkg/testbed/gittest"
)

func TestHostKeysAreThoseOfTheServer(t *testing.T) {
	_, own := gittest.Key(t)
	_, other := gittest.Key(t)
	_, revoked := gittest.Key(t)
	text := []byte("# keys\n" + knownhosts.HashHostname("git.test") + " " + own + "\nother.test,[git.test]:2222 " + other +
		"\ngit.test " + revoked + "\n@revoked * " + revoked + "\n")
	for address, want := range map[string]string{"git.test:22": own, "git.test:2222": other} {
		keys, err := HostKeys(text, address)
		require.NoError(t, err)
		require.Equal(t, []string{want}, keys)
	}
	_, err := HostKeys(text, "third.test:23")
	require.EqualError(t, err, "it has no key for [third.test]:23")
	_, err = HostKeys([]byte("\ngit.test"), "git.test:22")
	require.ErrorContains(t, err, "line 2")
}

func TestSigners(t *testing.T) {
	file, key := gittest.Key(t)
	gpg := gittest.NewGnuPG(t)
	ann := gpg.NewKey("ann@example.com", "never")
	block := gpg.Run("--export", "--armor")
	all, err := Signers([]byte(key + " a comment\n# none\nann@example.com " + key + "\n" + block + `* namespaces="git" ` + key))
	require.NoError(t, err)
	require.Equal(t, []string{key, key, key}, all.SSH)
	require.Equal(t, []string{block}, all.PGP)

	_, err = Signers([]byte(gpg.Revocation(ann)))
	require.NoError(t, err)
	lines := strings.SplitAfter(block, "\n")
	for _, damaged := range []string{
		pgpBegin + "\n\nAAAA\n" + pgpEnd, pgpBegin + "\n\nsome words!\n" + pgpEnd, pgpBegin + "\n" + pgpEnd,
		strings.Join(slices.Delete(lines, 3, 4), ""),
		strings.ReplaceAll(gpg.Run("--export-secret-keys", "--armor"), "PRIVATE", "PUBLIC"),
	} {
		_, err := Signers([]byte(block + damaged))
		require.ErrorContains(t, err, "is damaged", damaged)
	}

	private, err := os.ReadFile(file)
	require.NoError(t, err)
	for _, text := range []string{"", "# none", string(private), key + "\n" + pgpBegin, `ann valid-before="20200101" ` + key, "ann cert-authority " + key} {
		_, err := Signers([]byte(text))
		require.Error(t, err, text)
	}
}

func TestCAsKeepNoPrivateKey(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: []byte("private")})
	_, err := CAs(key)
	require.Error(t, err)
	kept, err := CAs(append(key, certificate...))
	require.NoError(t, err)
	require.Equal(t, string(certificate), kept)
}

func TestAKeyThatOnlyCertifiesOthersIsNotTrustedItself(t *testing.T) {
	_, key := gittest.Key(t)
	_, err := HostKeys([]byte("@cert-authority git.test "+key+"\n"), "git.test:22")
	require.EqualError(t, err, "it has no key for git.test")
	for _, options := range []string{"cert-authority", `valid-before="20200101"`, "@revoked", `namespaces="file"`} {
		_, err := Signers([]byte(options + " " + key))
		assert.ErrorContains(t, err, "line 1 has other options", options)
	}
}

// ssh-keygen -F matches a name as ssh does, which then tries it in lower case, and then without the port.
func TestHostsAreMatchedAsByOpenSSH(t *testing.T) {
	_, key := gittest.Key(t)
	file := filepath.Join(t.TempDir(), "known_hosts")
	for _, patterns := range []string{
		"GIT.Test", "*.test", "g?t.test", "git.tes", "*", "*,!git.*", "!other.test", "[git.test]:2222", "[*.TEST]:22*", "[git.test]:22",
		knownhosts.HashHostname("git.test"), knownhosts.HashHostname("[git.test]:2222"),
	} {
		text := []byte("old.test 1024 35 1234\n" + patterns + " " + key + " a comment of many words\n")
		require.NoError(t, os.WriteFile(file, text, 0o600))
		finds := func(name string) bool { return exec.Command("ssh-keygen", "-F", name, "-f", file).Run() == nil }
		withoutPort := finds("git.test")
		for address, want := range map[string]bool{"Git.test:22": withoutPort, "git.TEST:2222": withoutPort || finds("[git.test]:2222")} {
			_, err := HostKeys(text, address)
			assert.Equal(t, want, err == nil, "%s for %s: %v", patterns, address, err)
		}
	}
}

func FuzzSigners(f *testing.F) {
	f.Add(pgpBegin + "\n\nxgEE\n" + pgpEnd)
	f.Fuzz(func(t *testing.T, text string) {
		all, err := Signers([]byte(text))
		require.Equal(t, err == nil, all.Count() > 0)
	})
}
