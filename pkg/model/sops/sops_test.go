package sops

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
	"gopkg.in/ini.v1"
)

const password = "tulip-4471"

// samples has the options with which sops has made each file in testdata, from the file in testdata/plain whose name it ends with.
// TestWhatSOPSEncrypts makes them again. Each is encrypted for a stranger first, and then for testdata/keys.
var samples = map[string]string{
	"app.env": "", "app.yaml": "", "app.json": "", "app.ini": "", "data.json": "", "key.bin": "",
	"mac.app.env": "--mac-only-encrypted", "mac.app.yaml": "--mac-only-encrypted --encrypted-regex ^(password|users)$", "mac.app.ini": "--mac-only-encrypted",
	"suffix.app.json": "--encrypted-suffix word", "regex.app.env": "--unencrypted-regex ^[LQ]", "comment.app.yaml": "--unencrypted-comment-regex inside",
}

func read(t testing.TB, name string) []byte {
	data, err := os.ReadFile("testdata/" + name)
	require.NoError(t, err)
	return data
}

func plainName(sample string) string {
	return "plain/" + regexp.MustCompile(`\w+\.\w+$`).FindString(sample)
}

// meaning returns what a program reads in a file.
func meaning(t *testing.T, name string, text []byte) (all []any) {
	switch path.Ext(name) {
	case ".env":
		return []any{regexp.MustCompile(`(?m)^#.*\n`).ReplaceAllString(string(text), "")}
	case ".json":
		var document any
		require.NoError(t, json.Unmarshal(text, &document))
		return []any{document}
	case ".ini":
		file, err := ini.Load(text)
		require.NoError(t, err)
		for _, section := range file.Sections() {
			all = append(all, section.Name(), section.KeysHash())
		}
		return all
	case ".yaml":
		for decoder := yaml.NewDecoder(bytes.NewReader(text)); ; {
			var document any
			err := decoder.Decode(&document)
			if errors.Is(err, io.EOF) {
				return all
			}
			require.NoError(t, err, "%s", text)
			all = append(all, document)
		}
	}
	return []any{text}
}

func requireDecrypts(t *testing.T, sample string, encrypted, want []byte) {
	require.True(t, IsEncrypted(encrypted), sample)
	require.NotContains(t, string(encrypted), password, sample)
	plain, hidden, err := Decrypt(sample, encrypted, read(t, "keys"))
	require.NoError(t, err, sample)
	require.Equal(t, meaning(t, sample, want), meaning(t, sample, plain), sample)
	require.NotContains(t, string(plain), "ENC[", sample)
	require.Contains(t, strings.Join(hidden, " "), password, sample)
	require.False(t, IsEncrypted(plain), sample)
}

func TestEachFormatDecrypts(t *testing.T) {
	for sample := range samples {
		requireDecrypts(t, sample, read(t, sample), read(t, plainName(sample)))
		requireDecrypts(t, sample, bytes.ReplaceAll(read(t, sample), []byte("\n"), []byte("\r\n")), read(t, plainName(sample)))
	}
}

func TestAChangeWithoutTheKeyIsRefused(t *testing.T) {
	for _, c := range []struct {
		sample, old, next string
		want              error
	}{
		{"app.env", "=live", "=test", errChanged},
		{"app.env", "(?m)^PASSWORD=.*", "", errChanged},
		{"app.env", "(?m)^PASSWORD=.*", "PASSWORD=mine", errChanged},
		{"app.env", "PASSWORD=", "GREETING=", errChanged},
		{"app.env", "EMPTY=", "ADMIN=yes\nEMPTY=", errChanged},
		{"app.env", "EMPTY=", "ADMIN: yes\nEMPTY=", errSyntax},
		{"app.env", "sops_lastmodified=2", "sops_lastmodified=3", errChanged},
		{"app.env", "sops_version", "sops_mac_only_encrypted=true\nsops_version", errChanged},
		{"mac.app.env", "(?m)^PASSWORD=.*", "", errChanged},
		{"mac.app.env", "=live", "=test", nil},
		{"app.yaml", "count: 3", "count: 4", errChanged},
		{"app.yaml", "(?m)^second: .*", "", errChanged},
		{"app.yaml", "port:", "\tport", errSyntax},
		{"app.json", `"is": false`, `"is": true`, errChanged},
		{"app.ini", "li#ve", "test", errChanged},
		{"key.bin", `data:.`, "data:", errChanged},
	} {
		changed := regexp.MustCompile(c.old).ReplaceAll(read(t, c.sample), []byte(c.next))
		require.NotEqual(t, read(t, c.sample), changed, c)
		_, _, err := Decrypt(c.sample, changed, read(t, "keys"))
		require.Equal(t, c.want, err, c)
	}
}

func TestOnlyAnAgeKeyOfTheFileOpensIt(t *testing.T) {
	other, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	_, _, err = Decrypt("app.env", read(t, "app.env"), []byte(other.String()))
	require.ErrorIs(t, err, errOtherKey)
	_, _, err = Decrypt("app.env", read(t, "app.env"), append([]byte(other.String()+"\n"), read(t, "keys")...))
	require.NoError(t, err)
	_, _, err = Decrypt("app.env", bytes.ReplaceAll(read(t, "app.env"), []byte("AGE ENCRYPTED FILE"), []byte("PGP MESSAGE")), read(t, "keys"))
	require.ErrorIs(t, err, errOtherKey)
	_, _, err = Decrypt("groups.app.env", read(t, "groups.app.env"), read(t, "keys"))
	require.ErrorIs(t, err, errKeyGroups)
	_, _, err = Decrypt("app.env", read(t, "app.env"), []byte(password))
	require.ErrorContains(t, err, "AGE-SECRET-KEY-")
	require.NotContains(t, err.Error(), password)
}

func TestAMaskNeedsNoKey(t *testing.T) {
	masked, err := Mask("app.env", read(t, "app.env"), "1")
	require.NoError(t, err)
	require.Equal(t, "PASSWORD=1\nQUOTED=1\nEMPTY=\nLINES=1\nMODE_unencrypted=live\n", string(masked))
}

func FuzzDecrypt(f *testing.F) {
	for sample := range samples {
		f.Add(read(f, sample))
	}
	keys := read(f, "keys")
	f.Fuzz(func(t *testing.T, text []byte) {
		_, _ = Mask("file", text, "1") // it must not panic
		if _, _, err := Decrypt("file", text, keys); err != nil {
			require.Contains(t, []error{errSyntax, errChanged, errKeyGroups, errOtherKey}, err, "an error of another package may quote the file")
		}
	})
}
