package delivery

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/corebox-os/corebox/pkg/app/node/workload"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/base/owner"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
)

// A record is a file of local.SecretStateDir. With it, a restart of noded neither repeats nor
// loses the restart of a secret's users.
type record struct {
	Version string       `json:"version"` // empty until the value is in place
	Owed    secret.Users `json:"owed"`
	// Proof is what must be healthy before the next node gets its turn for the secret.
	Proof *workload.Proof `json:"proof,omitempty"`
}

// files are the secrets on a node.
type files struct{ root local.Root }

func (f files) valuePath(name string) string {
	return filepath.Join(f.root.Path(local.SecretsDir), name)
}

func (f files) recordPath(name string) string {
	return filepath.Join(f.root.Path(local.SecretStateDir), name)
}

// records returns what the node holds, by name.
func (f files) records() (map[string]record, error) {
	entries, err := os.ReadDir(f.root.Path(local.SecretStateDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	records := map[string]record{}
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Name(), ".") {
			records[entry.Name()] = f.record(entry.Name())
		}
	}
	return records, nil
}

// record has no version if anything is missing or damaged, so that the secret is delivered again.
func (f files) record(name string) record {
	var r record
	if jsonfile.Read(f.recordPath(name), &r) != nil {
		return record{}
	}
	info, err := os.Lstat(f.valuePath(name))
	if err != nil || !info.Mode().IsRegular() {
		r.Version = ""
	}
	return r
}

func (f files) save(name string, r record) error {
	if err := os.MkdirAll(f.root.Path(local.SecretStateDir), 0o700); err != nil {
		return err
	}
	return jsonfile.Write(f.recordPath(name), r, 0o600)
}

// install writes a secret's file. Its users are owed a restart if the file changes: with a proof,
// those of the proof.
func (f files) install(s secret.Secret, proof *workload.Proof) error {
	if err := s.Check(); err != nil {
		return err
	}
	uid, gid, err := ownerOf(s)
	if err != nil {
		return err
	}
	old := f.record(s.Name)
	if proof != nil {
		s.Restart = secret.Users(proof.Set)
	}
	owed := old.Owed
	owed = secret.Users{Units: common(owed.Units, s.Restart.Units), Containers: common(owed.Containers, s.Restart.Containers)}
	if !f.has(s, uid, gid) {
		owed = s.Restart
		// BEFORE the value: afterwards nothing tells that it has changed.
		if err := f.save(s.Name, record{Owed: owed, Proof: proof}); err != nil {
			return err
		}
		if err := f.keepForRedaction(s); err != nil {
			return err
		}
		if err := f.write(s, uid, gid); err != nil {
			return err
		}
	}
	return f.save(s.Name, record{Version: s.Version, Owed: owed, Proof: proof})
}

func common(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(name string) bool { return !slices.Contains(b, name) })
}

func ownerOf(s secret.Secret) (uid, gid int, err error) {
	user, group, err := owner.Parse(s.Owner)
	if err != nil {
		return 0, 0, fmt.Errorf("cannot find the owner %s: %w", s.Owner, err)
	}
	uid, gid = os.Geteuid(), os.Getegid()
	if user != owner.None {
		uid = int(user)
	}
	if group != owner.None {
		gid = int(group)
	}
	return uid, gid, nil
}

// replaces reports whether installing a secret would change a file that the node has.
func (f files) replaces(s secret.Secret) bool {
	uid, gid, err := ownerOf(s)
	return err == nil && f.record(s.Name).Version != "" && !f.has(s, uid, gid)
}

// has reports whether the file is already as it should be.
func (f files) has(s secret.Secret, uid, gid int) bool {
	info, err := os.Lstat(f.valuePath(s.Name))
	if err != nil || info.Mode() != s.Mode {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok || int(stat.Uid) != uid || int(stat.Gid) != gid {
		return false
	}
	value, err := os.ReadFile(f.valuePath(s.Name))
	return err == nil && bytes.Equal(value, s.Value)
}

func (f files) stagedPath(name string) string { return f.valuePath("." + name) }

// write replaces the file by a rename. It is on a tmpfs, so there is nothing to sync.
func (f files) write(s secret.Secret, uid, gid int) error {
	path, staged := f.valuePath(s.Name), f.stagedPath(s.Name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.RemoveAll(staged); err != nil {
		return err
	}
	defer func() { _ = os.Remove(staged) }() // it is gone after the rename
	if err := os.WriteFile(staged, s.Value, 0o400); err != nil {
		return err
	}
	if err := os.Chown(staged, uid, gid); err != nil {
		return err
	}
	if err := os.Chmod(staged, s.Mode); err != nil {
		return err
	}
	// A container that binds the path before the secret arrives leaves an empty directory there.
	_ = syscall.Rmdir(path) // Rename reports what is still in the way
	return os.Rename(staged, path)
}

// remove deletes the record last, so that an interrupted removal is repeated.
func (f files) remove(name string) error {
	for _, path := range []string{f.valuePath(name), f.stagedPath(name), f.earlierPath(name), f.recordPath(name)} {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}
