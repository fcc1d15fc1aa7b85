package composefile

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

const sealedPassword = "tulip-4471"

// ofSOPS returns a file that sops has made.
func ofSOPS(t *testing.T, name string) string {
	text, err := os.ReadFile("../../model/sops/testdata/" + name)
	require.NoError(t, err)
	return string(text)
}

// usesOfCiphertexts has the rest of a service that gets the password in each way.
var usesOfCiphertexts = map[string]string{
	"environment: {A: '${PASSWORD}'}}}":                                 ".env",
	"environment: {A: '${PASSWORD}'}}}\ninclude: [empty.yaml]":          ".env",
	"environment: {A: '${PASSWORD}'}}}\nx-corebox: {env-file: app.env}": "app.env",
	"secrets: [s]}}\nsecrets: {s: {environment: PASSWORD}}":             ".env",
	"env_file: app.env}}":                            "app.env",
	"secrets: [s]}}\nsecrets: {s: {file: key.bin}}":  "key.bin",
	"configs: [c]}}\nconfigs: {c: {file: app.json}}": "app.json",
	"volumes: ['./app.yaml:/app.yaml:ro']}}":         "app.yaml",
	"volumes: ['./conf:/conf:ro']}}":                 "conf/app.ini",
}

func projectWithCiphertext(t *testing.T, rest, file string) map[string]string {
	sample := strings.TrimPrefix(file, "conf/")
	if file == ".env" {
		sample = "app.env"
	}
	return map[string]string{"compose.yaml": "services: {web: {image: web, " + rest, "empty.yaml": "services: {}", file: ofSOPS(t, sample)}
}

func TestAServiceGetsThePlaintextAsAHiddenValue(t *testing.T) {
	for rest, file := range usesOfCiphertexts {
		loaded, err := readCheckout(t, project.Checkout{SOPSKeys: []byte(ofSOPS(t, "keys"))}, projectWithCiphertext(t, rest, file))
		require.NoError(t, err, rest)
		s := loaded.Services[0]
		got := s.Environment()["A"] + s.Environment()["PASSWORD"] + s.Variables["COREBOX_SECRET_s"]
		for _, f := range s.Files {
			got += string(f.Data)
		}
		require.Contains(t, got, sealedPassword, rest)
		require.NotContains(t, got, "ENC[", rest)
		require.NotContains(t, s.Environment(), "sops_version", rest)
		require.Contains(t, strings.Join(s.Hidden, " "), sealedPassword, rest)
		require.NotContains(t, string(loaded.Source), sealedPassword, rest)
	}
}

func TestACheckListsACiphertext(t *testing.T) {
	for rest, file := range usesOfCiphertexts {
		if strings.Contains(file, "/") {
			continue
		}
		loaded := loadOffline(t, requestFor(t, project.Checkout{IsBlind: true}, projectWithCiphertext(t, rest, file)))
		require.NoError(t, loaded.Err(), rest)
		require.Equal(t, []string{file + " is encrypted with SOPS, so the cluster needs its key in --sops-key"}, loaded.Unknown, rest)
	}
}

func TestACiphertextThatCannotBeUsedIsRefused(t *testing.T) {
	keys := project.Checkout{SOPSKeys: []byte(ofSOPS(t, "keys"))}
	files := projectWithCiphertext(t, "env_file: app.env}}", "app.env")
	_, err := readCheckout(t, project.Checkout{}, files)
	require.ErrorContains(t, err, "--sops-key")

	files["app.env"] = strings.Replace(files["app.env"], "=live", "=test", 1)
	_, err = readCheckout(t, keys, files)
	require.ErrorContains(t, err, "app.env: its MAC does not match")

	files = projectWithCiphertext(t, "volumes: ['./app.yaml:/a:ro']}}", "app.yaml")
	files["app.yaml"] = strings.Replace(files["app.yaml"], "count: 3", "count: 4", 1)
	_, err = readCheckout(t, keys, files)
	require.ErrorContains(t, err, "app.yaml: its MAC does not match")

	_, err = readCheckout(t, keys, projectWithCiphertext(t, "}}\ninclude: [{path: empty.yaml, env_file: app.env}]", "app.env"))
	require.ErrorContains(t, err, "app.env for an included file: it is encrypted")
}

func TestACiphertextNamesNoProject(t *testing.T) {
	for keys, isNamed := range map[string]bool{"": false, ofSOPS(t, "keys"): true} {
		request := requestFor(t, project.Checkout{SOPSKeys: []byte(keys)}, projectWithCiphertext(t, "}}\nname: ${PASSWORD}", ".env"))
		request.Identify = true
		require.Equal(t, isNamed, loadOffline(t, request).Identity.IsNamed)
	}
}

func TestAMountOfTheWholeRepositoryKeepsTheCiphertextsOfOtherGroups(t *testing.T) {
	files := projectWithCiphertext(t, "volumes: ['.:/srv:ro'], configs: [c]}}\nconfigs: {c: {file: app.json}}", "app.json")
	files["corebox.yaml"], files["db/app.env"] = "groups: [{path: ., name: web}, {path: db}]", ofSOPS(t, "app.env")
	loaded, err := readCheckout(t, project.Checkout{SOPSKeys: []byte(ofSOPS(t, "keys"))}, files)
	require.NoError(t, err)
	var withPlaintext []string
	for _, f := range loaded.Services[0].Files {
		if strings.Contains(string(f.Data), sealedPassword) {
			withPlaintext = append(withPlaintext, f.Path)
		}
	}
	require.Equal(t, []string{"configs/c"}, withPlaintext)
}

func TestNoFailureQuotesADecryptedValue(t *testing.T) {
	for _, rest := range []string{"ports: ['${PASSWORD}']}}", "mem_limit: '${PASSWORD}'}}", "expose: ['${PASSWORD}'], init: '${PASSWORD}'}}"} {
		request := requestFor(t, project.Checkout{SOPSKeys: []byte(ofSOPS(t, "keys"))}, projectWithCiphertext(t, rest, ".env"))
		failure := loadOffline(t, request).Failure
		require.Contains(t, failure, project.Redacted, rest)
		require.NotRegexp(t, "tulip|4471", failure, rest)
	}
}
