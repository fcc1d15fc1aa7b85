//go:build full

package application

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/poly1305" //nolint:staticcheck // restic's format has it
	"golang.org/x/crypto/scrypt"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// This file has the destination of an estate's backups. The test reads it with plain restic.

const (
	destinationAddress = lab.Gateway + ":8000"
	destinationURL     = "rest:http://" + destinationAddress
	savedCluster       = "_cluster" // a repository
)

// A destination is a REST server whose requests a fault can take over.
type destination struct {
	server restServer
	fault  atomic.Pointer[destinationFault]
}

// A destinationFault reports whether it has responded to a request.
type destinationFault func(http.ResponseWriter, *http.Request) bool

func (d *destination) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if fault := d.fault.Load(); fault == nil || !(*fault)(w, r) {
		d.server.ServeHTTP(w, r)
	}
}

// unlock does what `restic unlock --remove-all` does, in all repositories.
func (d *destination) unlock() {
	for name := range d.server.files.Range {
		if strings.Contains(name.(string), "/locks/") {
			d.server.files.Delete(name)
		}
	}
}

func (w *estate) serveDestination() {
	listener, err := net.Listen("tcp", destinationAddress)
	w.Check(err)
	w.Serve(listener, w.destination)
	w.Write(w.Dir+"/password", clusterPassword)
}

func (w *estate) setDestination(options ...string) error {
	return w.must(append([]string{"appctl", "backups", destinationURL, "--yes", "--schedule", rarely, "--password-file", "password"}, options...)...)
}

// passwordOf follows docs/reference/backup-format.md.
func passwordOf(repository string) string {
	if repository == savedCluster {
		return clusterPassword
	}
	mac := hmac.New(sha256.New, []byte(clusterPassword))
	_, _ = mac.Write([]byte(repository)) // it never fails
	return hex.EncodeToString(mac.Sum(nil))
}

// createRepository is `restic init` with a key that opens at once. restic's own takes half a second at each start, which
// would be most of a run. See https://restic.readthedocs.io/en/stable/100_references.html#keys-encryption-and-mac.
func (w *estate) createRepository(name string) {
	salt := make([]byte, 64)
	_, _ = rand.Read(salt) // it never fails
	key, err := scrypt.Key([]byte(passwordOf(name)), salt, 2, 1, 1, 64)
	w.Check(err)
	text := base64.StdEncoding.EncodeToString
	master := fmt.Sprintf(`{"encrypt": %q, "mac": {"k": %q, "r": %q}}`, text(key[:32]), text(key[32:48]), text(key[48:]))
	keyFile := fmt.Appendf(nil, `{"kdf": "scrypt", "N": 2, "r": 1, "p": 1, "salt": %q, "data": %q}`, text(salt), text(w.seal(key, master)))
	config := fmt.Sprintf(`{"version": 2, "id": "%x", "chunker_polynomial": "3da3358b4dc173"}`, salt[:32])
	w.destination.server.files.Store(fmt.Sprintf("/%s/keys/%x", name, sha256.Sum256(keyFile)), keyFile)
	w.destination.server.files.Store("/"+name+"/config", w.seal(key, config))
}

// seal encrypts with AES-256 in counter mode, and authenticates with Poly1305-AES.
func (w *estate) seal(key []byte, text string) []byte {
	nonce, sealed := make([]byte, aes.BlockSize), []byte(text)
	_, _ = rand.Read(nonce) // it never fails
	block, err := aes.NewCipher(key[:32])
	w.Check(err)
	cipher.NewCTR(block, nonce).XORKeyStream(sealed, sealed)

	var macKey [32]byte
	var mac [16]byte
	block, err = aes.NewCipher(key[32:48])
	w.Check(err)
	copy(macKey[:16], key[48:])
	block.Encrypt(macKey[16:], nonce)
	poly1305.Sum(&mac, sealed, &macKey)
	return slices.Concat(nonce, sealed, mac[:])
}

func (w *estate) restic(repository string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(w.T.Context(), w.conda("restic=0.20.0")+"/bin/restic", append([]string{"--no-cache", "--repo", destinationURL + "/" + repository}, args...)...)
	cmd.Env, cmd.Stderr = []string{"RESTIC_PASSWORD=" + passwordOf(repository)}, w.T.Output()
	return cmd.Output()
}

// A plainSnapshot is an entry of restic's listing.
type plainSnapshot struct {
	ID   string
	Time time.Time
}

// snapshots are in the order of their times.
func (w *estate) snapshots(repository string) (all []plainSnapshot) {
	w.Await("restic lists "+repository, func() error { // a node may be replacing a snapshot
		output, err := w.restic(repository, "snapshots", "--no-lock", "--json")
		if err != nil {
			return err
		}
		return json.Unmarshal(output, &all)
	})
	slices.SortFunc(all, func(a, b plainSnapshot) int { return a.Time.Compare(b.Time) })
	return all
}

// snapshotsSince returns the IDs that an earlier listing lacks.
func (w *estate) snapshotsSince(repository string, before []plainSnapshot) (ids []string) {
	for _, s := range w.snapshots(repository) {
		if !slices.ContainsFunc(before, func(old plainSnapshot) bool { return old.ID == s.ID }) {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// save returns the ID of a saved cluster that is later than the last change. If there is none yet, the owner asks for one.
func (w *estate) save() (string, error) {
	find := func() (id string) {
		for _, s := range w.snapshots(savedCluster) {
			if s.Time.After(w.changed) && s.Time.Before(time.Now()) {
				id = s.ID
			}
		}
		return id
	}
	if id := find(); id != "" {
		return id, nil
	}
	w.changed = w.changed.Truncate(time.Second).Add(-1) // the times of snapshots are whole seconds
	if err := w.setDestination("--no-backup"); err != nil {
		return "", err
	}
	var id string
	err := eventually("unsaved cluster", func() error {
		id = find()
		if id == "" {
			return fmt.Errorf("no snapshot is later than %v", w.changed)
		}
		return nil
	})
	return id, err
}
