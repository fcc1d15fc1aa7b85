package release

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func keyFileOf(t *testing.T, r *Repository, role string) string {
	summary, err := Read(r.Dir)
	require.NoError(t, err)
	return r.besideKeys(summary.Roles[slices.Index(Roles(), role)].Keys[0])
}

func TestPrivateKeysAreEncryptedAndPrivate(t *testing.T) {
	dir := t.TempDir()
	r := &Repository{Dir: dir + "/repo", Keys: NewKeys(dir+"/keys", "a real one")}
	require.NoError(t, r.Init(InitOptions{}))
	r.Keys = NewKeys(dir+"/keys", "a wrong one")
	fails(t, r.Refresh(RefreshOptions{}), "wrong passphrase")
	r.Keys = NewKeys(dir+"/keys", "a real one")
	require.NoError(t, r.Refresh(RefreshOptions{}))
	for _, role := range Roles() {
		file := keyFileOf(t, r, role)
		for _, path := range []string{file, filepath.Dir(file)} {
			info, err := os.Stat(path)
			require.NoError(t, err)
			if info.Mode().Perm()&0o077 != 0 {
				t.Errorf("%s has the mode %v", path, info.Mode())
			}
		}
		data, err := os.ReadFile(file)
		require.NoError(t, err)
		if block, _ := pem.Decode(data); block.Type != keyType || !bytes.Contains(block.Bytes, []byte("scrypt")) {
			t.Errorf("%s is not encrypted", file)
		}
	}
}

func TestRefusedKeysLeaveNoFile(t *testing.T) {
	need.Programs(t, "openssl")
	const publicOnly = `signer() { [ "$1" = public-key ] && openssl genpkey -algorithm ed25519 | openssl pkey -pubout; }; signer`
	keys := NewKeys(t.TempDir()+"/keys", "")
	for want, c := range map[string]struct{ role, command string }{
		"passphrase is empty": {"root", ""},
		"the roles are":       {"../root", "true"},
		"one line of sh":      {"root", "true\ntrue"},
		"the signer's sign":   {"root", publicOnly},
	} {
		_, _, err := keys.Create(c.role, c.command)
		fails(t, err, want)
	}
	if exists(keys.Dirs[0]) {
		t.Error("something was written")
	}
}

func TestDamagedKeyIsNotTakenForALostOne(t *testing.T) {
	r := clone(t, template)
	summary, err := Read(r.Dir)
	require.NoError(t, err)
	for id := range r.Keys.unlocked {
		if KeyFile("targets", id) == summary.Roles[1].Keys[0] {
			delete(r.Keys.unlocked, id)
		}
	}
	other, err := os.ReadFile(keyFileOf(t, r, "snapshot"))
	require.NoError(t, err)
	r.beforeWrite = func(name string) error { t.Errorf("wrote %s", name); return nil }
	for want, data := range map[string][]byte{
		"not an encrypted private key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: make([]byte, ed25519.SeedSize)}),
		"another key than its name":    other,
	} {
		require.NoError(t, os.WriteFile(keyFileOf(t, r, "targets"), data, 0o600))
		err := r.RotateWith([]string{"targets"}, Quorum{}, nil)
		fails(t, err, want)
		fails(t, err, "move the file away")
	}
}

func TestHolderReviewsARequestBeforeSigning(t *testing.T) {
	r, file := clone(t, template), filepath.Join(t.TempDir(), "request")
	public, _, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	id, err := keyID(public)
	require.NoError(t, err)
	require.NoError(t, r.RotateWith([]string{"targets"}, Quorum{}, &Ceremony{PublicKeys: map[string][]crypto.PublicKey{"targets": {public}}, Request: file}))
	before, err := os.ReadFile(file)
	require.NoError(t, err)
	declined := errors.New("declined")
	request, err := r.Keys.Sign(file, SignOptions{Review: func(Request) error { return declined }})
	if after, _ := os.ReadFile(file); !errors.Is(err, declined) || !bytes.Equal(after, before) {
		t.Errorf("a declined request was signed: %v", err)
	}
	root, targets := request.Roles[0], request.Roles[1]
	if len(root.Kept) != 3 || len(root.Added)+len(root.Revoked) > 0 || root.Threshold != 2 {
		t.Errorf("the root keys are shown as %+v", root)
	}
	revokesOld := len(targets.Revoked) == 1 && strings.HasSuffix(keyFileOf(t, r, "targets"), KeyFile("targets", targets.Revoked[0]))
	if !slices.Equal(targets.Added, []string{id}) || len(targets.Kept) > 0 || !revokesOld {
		t.Errorf("the targets keys are shown as %+v", targets)
	}
}
