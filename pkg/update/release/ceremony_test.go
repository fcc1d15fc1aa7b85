package release

import (
	"bytes"
	"crypto"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/corebox-os/corebox/pkg/testbed/signertest"
)

// createKey puts a key in SoftHSM into a key directory, and returns its public key.
func createKey(t *testing.T, k *Keys, role, kind string) crypto.PublicKey {
	t.Helper()
	_, text, err := k.Create(role, signertest.Key(t, kind))
	require.NoError(t, err)
	public, err := ParsePublicKey(text)
	require.NoError(t, err)
	return public
}

// No private key is in a file here, and no directory ever reaches two root keys.
func TestRootKeysNeverMeet(t *testing.T) {
	r := &Repository{Dir: t.TempDir(), Keys: &Keys{Dirs: []string{t.TempDir()}}, Guarded: true}
	var holders []*Keys
	var roots []crypto.PublicKey
	for _, kind := range []string{signertest.ECDSA, signertest.RSA, signertest.ECDSA, signertest.ECDSA} {
		holder := &Keys{Dirs: []string{t.TempDir()}}
		holders, roots = append(holders, holder), append(roots, createKey(t, holder, "root", kind))
	}
	keys := map[string][]crypto.PublicKey{"root": roots[:3]}
	for _, role := range []string{"targets", "snapshot", "timestamp"} {
		keys[role] = append(keys[role], createKey(t, r.Keys, role, signertest.ECDSA))
	}
	fails(t, r.Init(InitOptions{Ceremony: &Ceremony{PublicKeys: keys}}), "use --request")

	request, current := filepath.Join(t.TempDir(), "first.json"), ""
	signs := func(holder int, complete bool) {
		t.Helper()
		got, err := holders[holder].Sign(request, SignOptions{Current: current})
		require.NoError(t, err)
		if got.Complete() != complete {
			t.Fatalf("after holder %d it has %s", holder, got.Progress())
		}
	}
	require.NoError(t, r.Init(InitOptions{Ceremony: &Ceremony{PublicKeys: keys, Request: request}}))
	signs(0, false)
	signs(0, false)
	fails(t, second(holders[3].Sign(request, SignOptions{})), "none of its root keys")
	fails(t, r.Accept(request, 0), "1 of 2 signatures")
	signs(1, true)
	require.NoError(t, r.Accept(request, 0))
	add(t, r, "1", AddOptions{Schedule: on("stable")})

	// The fourth holder replaces the first, and the timestamp gets a new key.
	request, current = filepath.Join(t.TempDir(), "second.json"), filepath.Join(r.Dir, RootFile)
	keys = map[string][]crypto.PublicKey{"root": roots[1:], "timestamp": {createKey(t, r.Keys, "timestamp", signertest.RSA)}}
	require.NoError(t, r.RotateWith([]string{"root", "timestamp"}, Quorum{}, &Ceremony{PublicKeys: keys, Request: request}))
	require.NoError(t, r.Pause("1")) // the old keys stay in use meanwhile
	fails(t, second(holders[3].Sign(request, SignOptions{})), "--root")
	signs(3, false)
	signs(2, false)
	fails(t, r.Accept(request, 0), "1 of 2 by the current ones")
	signs(0, true)
	require.NoError(t, r.Accept(request, 0))
	fails(t, r.Accept(request, 0), "the current root is 2")

	request = filepath.Join(t.TempDir(), "third.json")
	require.NoError(t, r.Refresh(RefreshOptions{Root: true, Request: request}))
	fails(t, second(holders[0].Sign(request, SignOptions{Current: current})), "none of its root keys")
	signs(1, false)
	signs(3, true)
	require.NoError(t, r.Accept(request, 0))
	if m := verified(t, r); !m.Releases[0].Channels["stable"].Paused {
		t.Error("the pause during the ceremony is lost")
	}
}

func TestRequestRefusals(t *testing.T) {
	r, dir := guarded(t), t.TempDir()
	renew := func(name string) string {
		file := filepath.Join(dir, name)
		require.NoError(t, r.Refresh(RefreshOptions{Root: true, Request: file}))
		require.NoError(t, second(r.Keys.Sign(file, SignOptions{})))
		return file
	}
	superseded := renew("superseded")
	r.Now = func() time.Time { return time.Now().Add(time.Hour) }
	latest := renew("latest")
	data, err := os.ReadFile(latest)
	require.NoError(t, err)
	altered := func(from, to string) string {
		file := filepath.Join(t.TempDir(), "altered")
		require.NoError(t, os.WriteFile(file, bytes.Replace(data, []byte(from), []byte(to), 1), 0o644))
		return file
	}
	s, err := loadPublic(r.Dir)
	require.NoError(t, err)
	targets := s.root.Signed.Keys[s.root.Signed.Roles["targets"].KeyIDs[0]]
	inUse, err := targets.ToPublicKey()
	require.NoError(t, err)
	fresh := createKey(t, r.Keys, "root", signertest.ECDSA)
	rotate := func(role string, q Quorum, keyRole string, keys ...crypto.PublicKey) error {
		return r.RotateWith([]string{role}, q, &Ceremony{PublicKeys: map[string][]crypto.PublicKey{keyRole: keys}})
	}

	r.beforeWrite = func(name string) error { t.Errorf("wrote %s", name); return nil }
	fails(t, r.Accept(superseded, 0), "not the latest request")
	fails(t, r.Accept(altered(`"threshold": 2`, `"threshold": 1`), 0), "it was altered")
	fails(t, second(r.Keys.Sign(altered(targets.Value.PublicKey, "00"), SignOptions{})), "does not match its ID")
	fails(t, second(r.Keys.Sign(altered(`"targets"`, `"other"`), SignOptions{})), `role "targets"`)
	fails(t, r.Refresh(RefreshOptions{Root: true, Request: latest}), "may hold signatures")
	fails(t, r.Refresh(RefreshOptions{Request: dir + "/new"}), "with --root")
	fails(t, r.Refresh(RefreshOptions{Root: true, Lifetime: day, Request: dir + "/new"}), "--expires")
	fails(t, rotate("targets", Quorum{}, "targets", inUse), "in use already")
	fails(t, rotate("root", Quorum{}, "root", inUse), "in use already")
	fails(t, rotate("root", Quorum{}, "root", fresh, fresh), "named twice")
	fails(t, rotate("root", Quorum{Keys: 3}, "root", fresh), "name every one")
	fails(t, rotate("targets", Quorum{}, "root", fresh), "does not replace")
	fails(t, rotate("targets", Quorum{}, "targets", fresh, inUse), "only root has several")
	fails(t, rotate("targets", Quorum{}, "targets", fresh), "missing key targets-")
	r.Now = func() time.Time { return time.Now().Add(2 * rootLifetime) }
	fails(t, r.Accept(latest, 0), "expired")
}

func TestRequestWithAnUnusableRoleIsNotSigned(t *testing.T) {
	for _, change := range []func(*metadata.Role){
		func(role *metadata.Role) { role.Threshold = 0 },
		func(role *metadata.Role) { role.Threshold = len(role.KeyIDs) + 1 },
		func(role *metadata.Role) { role.KeyIDs[0] = "absent" },
	} {
		root, err := readRoot(template.besideKeys(RootFile))
		require.NoError(t, err)
		change(root.Signed.Roles[metadata.ROOT])
		file := filepath.Join(t.TempDir(), "request")
		require.NoError(t, root.ToFile(file, false))
		fails(t, second(template.Keys.Sign(file, SignOptions{})), "the role root")
	}
}

// A forged first root has no predecessor whose keys would have to agree.
func TestFirstRootIsNoSuccessor(t *testing.T) {
	r := clone(t, template)
	current := filepath.Join(r.Dir, RootFile)
	fails(t, second(r.Keys.Sign(r.besideKeys(RootFile), SignOptions{Current: current})), "the current root is 1")
}

func TestQuorumOfGivenKeys(t *testing.T) {
	previous := Quorum{Keys: 3, Threshold: 3}
	for _, c := range []struct {
		given       int
		asked, want Quorum
	}{
		{3, Quorum{}, previous},
		{3, Quorum{Keys: 3, Threshold: 2}, Quorum{Keys: 3, Threshold: 2}},
		{5, Quorum{}, Quorum{Keys: 5, Threshold: 3}},
		{2, Quorum{Threshold: 1}, Quorum{Keys: 2, Threshold: 1}},
	} {
		ceremony := &Ceremony{PublicKeys: map[string][]crypto.PublicKey{"root": make([]crypto.PublicKey, c.given)}}
		if got, err := ceremony.quorum(c.asked, previous); err != nil || got != c.want {
			t.Errorf("%+v: got %+v, %v", c, got, err)
		}
	}
}

func TestFailingSignerPublishesNothing(t *testing.T) {
	r, broken := guarded(t), filepath.Join(t.TempDir(), "broken")
	_, text, err := r.Keys.Create("timestamp", `signer() { [ "$1" = sign ] && [ -e '`+broken+`' ] && exit 7; `+signertest.Key(t, signertest.ECDSA)+` "$@"; }; signer`)
	require.NoError(t, err)
	public, err := ParsePublicKey(text)
	require.NoError(t, err)
	require.NoError(t, r.RotateWith([]string{"timestamp"}, Quorum{}, &Ceremony{PublicKeys: map[string][]crypto.PublicKey{"timestamp": {public}}}))
	require.NoError(t, os.WriteFile(broken, nil, 0o644))
	fails(t, second(r.Add(t.Context(), slot(t, "1"), AddOptions{})), "exit status 7")
	if m := verified(t, r); len(m.Releases) > 0 {
		t.Errorf("published %+v", m.Releases)
	}
}

func FuzzReadRequest(f *testing.F) {
	seed, err := os.ReadFile(filepath.Join(template.Dir, RootFile))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, data []byte) {
		file := filepath.Join(t.TempDir(), "request")
		require.NoError(t, os.WriteFile(file, data, 0o644))
		root, err := readRoot(file)
		if err != nil {
			return
		}
		if request, err := describeRequest(nil, root); err != nil || request.Incoming.Needed < 1 {
			t.Errorf("got %+v, %v", request, err)
		}
	})
}
