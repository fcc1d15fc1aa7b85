package checkout

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/testbed/gittest"
)

func TestTheBlocksOfSignersAreMergedAsByGnuPG(t *testing.T) {
	gpg := gittest.NewGnuPG(t)
	ann := gpg.NewKey("ann@example.com", "1y")
	in := func(month string) string { return "--faked-system-time=2020" + month + "01T000000!" }
	export := func() string { return gpg.Run("--export", "--armor") }
	sign := func(when string) string { return gpg.RunWith("commit", when, "--detach-sign", "--armor") }
	check := func(want, signature string, blocks ...string) {
		t.Helper()
		for range 2 {
			err := verifyPGP(strings.NewReader("commit"), signature, blocks, time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC))
			if want == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, want)
			}
			slices.Reverse(blocks)
		}
	}
	expired, byKey := export(), sign(in("02"))
	check("has expired", byKey, expired)
	gpg.Run(in("03"), "--quick-set-expire", ann, "never")
	extended := export()
	check("", byKey, expired, extended)
	check("is dated 2030-01-01T00:00:00Z: the signer's clock is ahead", sign("--faked-system-time=20300101T000000!"), extended)
	check("is not valid", gpg.RunWith("another commit", "--detach-sign", "--armor"), extended)
	check("cannot read OpenPGP block", byKey, extended, "-----BEGIN PGP PUBLIC KEY BLOCK-----\n\nAAAA\n-----END PGP PUBLIC KEY BLOCK-----\n")
	check("is revoked", byKey, extended, gpg.Revocation(ann))

	gpg.Run(in("04"), "--quick-add-key", ann, "ed25519", "sign", "never")
	withSubkey, bySubkey := export(), sign(in("05"))
	check("new subkey", bySubkey, extended)
	check("", bySubkey, extended, withSubkey)
	check("is revoked", bySubkey, withSubkey, gpg.Revocation(ann))
	gpg.RunWith("key 1\nrevkey\ny\n0\n\ny\nsave\n", in("06"), "--command-fd=0", "--edit-key", ann)
	check("is revoked", bySubkey, withSubkey, export())
	check("", byKey, withSubkey, export())

	gpg.Run(in("07"), "--quick-set-expire", ann, "1d")
	check("has expired", byKey, extended, export())
	gpg.RunWith(gpg.Revocation(ann), "--import")
	check("is revoked", byKey, extended, export())
}

func TestACommitOfARevokedKeyIsInvalidAndOneFromTheFutureWaits(t *testing.T) {
	git, gpg := gittest.New(t), gittest.NewGnuPG(t)
	ann := gpg.NewKey("ann@example.com", "never")
	r := overHTTPS(t, git.Handler(token))
	r.Settings.Signers.PGP = []string{gpg.Run("--export", "--armor")}
	commit := func(options string) remote.Reply {
		program := filepath.Join(t.TempDir(), "gpg")
		require.NoError(t, os.WriteFile(program, []byte("#!/bin/sh\nexec gpg --homedir "+gpg.Home+" "+options+` "$@"`), 0o700))
		git.Git("-c", "gpg.program="+program, "commit", "-q", "--allow-empty", "-m", "signed", "-S"+ann)
		reply, _ := fetch(t, r)
		return reply
	}
	require.Empty(t, commit("").Failure)
	early := commit("--faked-system-time=21000101T000000")
	require.Contains(t, early.Failure, "clock is ahead")
	require.False(t, early.IsInvalid)
	r.Settings.Signers.PGP = append(r.Settings.Signers.PGP, gpg.Revocation(ann))
	revoked := commit("")
	require.Contains(t, revoked.Failure, "is revoked")
	require.True(t, revoked.IsInvalid)
}
