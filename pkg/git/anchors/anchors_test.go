package anchors

import (
	"encoding/pem"
	"net/http/httptest"
	"os"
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
	_, err := HostKeys(text, "git.test:23")
	require.EqualError(t, err, "it has no key for [git.test]:23")
	_, err = HostKeys([]byte("\ngit.test"), "git.test:22")
	require.ErrorContains(t, err, "line 2")
}

func TestSigners(t *testing.T) {
	file, key := gittest.Key(t)
	block := pgpBegin + "\n\nAAAA\n" + pgpEnd + "\n"
	all, err := Signers([]byte(key + " a comment\n# none\nann@example.com " + key + "\n" + block + `* namespaces="git" ` + key))
	require.NoError(t, err)
	require.Equal(t, []string{key, key, key}, all.SSH)
	require.Equal(t, []string{block}, all.PGP)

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
