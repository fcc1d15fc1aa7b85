//go:build full

package sops

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
)

var rewrite = flag.Bool("rewrite", false, "replace the encrypted files in testdata")

// installSOPS returns the program of conda-forge's build, because Debian has none.
func installSOPS(t *testing.T) string {
	const version = "3.13.1"
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	prefix := filepath.Join(cache, "corebox", "sops-"+version)
	program := filepath.Join(prefix, "bin/sops")
	if _, err := os.Stat(program); err == nil {
		return program
	}
	require.NoError(t, os.RemoveAll(prefix))
	output, err := exec.Command("micromamba", "create", "-q", "-y", "-p", prefix, "--override-channels", "-c", "conda-forge", "go-sops="+version).CombinedOutput()
	require.NoError(t, err, "%s", output)
	return program
}

func TestWhatSOPSEncrypts(t *testing.T) {
	program, dir := installSOPS(t), t.TempDir()
	t.Setenv("SOPS_AGE_KEY_FILE", "testdata/keys")
	run := func(line string) []byte {
		cmd := exec.Command(program, strings.Fields(line)...)
		cmd.Stderr = t.Output()
		output, err := cmd.Output()
		require.NoError(t, err, line)
		return output
	}
	encrypt := func(sample, options string) []byte {
		encrypted := run(options + " --encrypt testdata/" + plainName(sample))
		require.NoError(t, os.WriteFile(filepath.Join(dir, sample), encrypted, 0o644))
		if *rewrite {
			require.NoError(t, os.WriteFile("testdata/"+sample, encrypted, 0o644))
		}
		return encrypted
	}
	identities, err := ParseKeys(read(t, "keys"))
	require.NoError(t, err)
	stranger, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	own := identities[0].(*age.X25519Identity).Recipient()

	for sample, options := range samples {
		encrypted := encrypt(sample, fmt.Sprintf("--age %s,%s %s", stranger.Recipient(), own, options))
		requireDecrypts(t, sample, encrypted, read(t, plainName(sample)))
		requireDecrypts(t, sample, encrypted, run("decrypt "+filepath.Join(dir, sample)))
	}

	postQuantum, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	_, hidden, err := Decrypt("app.env", run(fmt.Sprintf("encrypt --age %s testdata/plain/app.env", postQuantum.Recipient())), []byte(postQuantum.String()))
	require.NoError(t, err)
	require.Contains(t, hidden, password)

	groups := fmt.Sprintf("creation_rules: [{key_groups: [{age: [%s]}, {age: [%s]}]}]", own, stranger.Recipient())
	require.NoError(t, os.WriteFile(dir+"/groups.yaml", []byte(groups), 0o644))
	_, _, err = Decrypt("groups.app.env", encrypt("groups.app.env", "--config "+dir+"/groups.yaml"), read(t, "keys"))
	require.ErrorIs(t, err, errKeyGroups)
}
