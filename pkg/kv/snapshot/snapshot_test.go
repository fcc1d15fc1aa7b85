package snapshot

import (
	"archive/tar"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/server"
)

// The directories in testdata are of members that were killed right after 21 writes, which
// stand in the log only. Before, they had set "ship" three times, compacted the history up
// to the second, and set "leased" under a lease.
func unpack(t *testing.T, name string) string {
	t.Helper()
	f, err := os.Open(filepath.Join("testdata", name+".tar.gz"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	unzipped, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for archive := tar.NewReader(unzipped); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(archive)
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, header.Name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, data, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

// describe says what a store holds and who is its member.
func describe(t *testing.T, dir string) string {
	t.Helper()
	b, err := backend.Open(filepath.Join(dir, "db"))
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	machine, err := apply.Load(b)
	if err != nil {
		t.Fatal(err)
	}
	view := machine.Store.View()
	count, err := view.Count(nil, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprintf("revision %d, compacted %d, %d keys", view.Rev, view.Compacted, count)
	for rev := range int64(5) {
		if v, err := view.Get([]byte("ship"), rev); err == nil && v != nil {
			text += fmt.Sprintf(", %d %s", rev, v.Value())
		}
	}
	text += fmt.Sprintf(", %d leases", len(machine.Leases.All()))
	if machine.Auth.View().User("root") != nil {
		text += ", root"
	}
	for _, m := range machine.Cluster().Members {
		text += fmt.Sprintf("; member %s %v", m.Name, m.PeerURLs)
	}
	return text
}

var member = server.Config{Name: "m1", PeerURLs: []string{"http://a:1"}, InitialCluster: map[string][]string{"m1": {"http://a:1"}}}

func TestImportEtcd(t *testing.T) {
	for _, version := range []string{"etcd-3.4", "etcd-3.7"} {
		t.Run(version, func(t *testing.T) {
			o := Options{Member: member}
			o.Member.Dir = filepath.Join(t.TempDir(), "new", "kvd")
			if err := ImportEtcd(unpack(t, version), o); err != nil {
				t.Fatal(err)
			}
			const want = "revision 28, compacted 3, 21 keys, 0 Ark, 3 Kronan, 4 Ark, 1 leases, root; member m1 [http://a:1]"
			if got := describe(t, o.Member.Dir); got != want {
				t.Errorf("got  %s\nwant %s", got, want)
			}
		})
	}
}

func TestImportEtcdInUse(t *testing.T) {
	dir := unpack(t, "etcd-3.7")
	db, err := bbolt.Open(filepath.Join(dir, "member/snap/db"), 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	o := Options{Member: member}
	o.Member.Dir = filepath.Join(t.TempDir(), "kvd")
	if err := ImportEtcd(dir, o); err == nil || !strings.Contains(err.Error(), "while etcd is running") {
		t.Errorf("importing what another process has open: %v", err)
	}
	if err := ImportEtcd(t.TempDir(), o); err == nil || !strings.Contains(err.Error(), "cannot find etcd member data") {
		t.Errorf("importing nothing: %v", err)
	}
	if left, _ := filepath.Glob(filepath.Dir(o.Member.Dir) + "/*"); len(left) > 0 {
		t.Errorf("%v is left over", left)
	}
}

func TestRestoreOfADirectoryNamesTheOtherCommand(t *testing.T) {
	o := Options{Member: member}
	o.Member.Dir = filepath.Join(t.TempDir(), "kvd")
	if err := Restore(t.TempDir(), o); err == nil || !strings.Contains(err.Error(), "'kvctl backup restore'") {
		t.Error(err)
	}
}

func TestRestore(t *testing.T) {
	store, err := os.ReadFile(filepath.Join(unpack(t, "etcd-3.7"), "member/snap/db"))
	if err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256(store)
	whole := append(store[:len(store):len(store)], sum[:]...)
	damaged := append([]byte(nil), whole...)
	damaged[len(store)/2] ^= 1

	const ship = "compacted 3, 2 keys, 0 Ark, 3 Kronan, 4 Ark, 1 leases, root; member m1 [http://a:1]"
	for _, test := range []struct {
		name string
		file []byte
		Options
		want string
	}{
		{"whole", whole, Options{}, "revision 7, " + ship},
		{"without a checksum", store, Options{}, "snapshot missing hash but --skip-hash-check=false"},
		{"without a checksum, skipped", store, Options{SkipHash: true}, "revision 7, " + ship},
		{"cut short, skipped", store[:8192], Options{SkipHash: true}, "cannot read "},
		{"damaged", damaged, Options{}, "expected sha256"},
		{"cut short", whole[:len(whole)-512], Options{}, "expected sha256"},
		{"an encrypted backup", []byte("age-encryption.org/v1\n"), Options{}, "cannot restore "},
		{"a compressed backup, skipped", []byte("\x28\xb5\x2f\xfd"), Options{SkipHash: true}, "cannot restore "},
		{"with a bump", whole, Options{Bump: 100}, "revision 107, compacted 107, 2 keys, 0 Ark, 1 leases, root; member m1 [http://a:1]"},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir := t.TempDir()
			path, o := filepath.Join(dir, "snapshot.db"), test.Options
			if err := os.WriteFile(path, test.file, 0o600); err != nil {
				t.Fatal(err)
			}
			o.Member = member
			o.Member.Dir = filepath.Join(dir, "kvd")
			var got string
			if err := Restore(path, o); err != nil {
				got = err.Error()
			} else {
				got = describe(t, o.Member.Dir)
				if err := Restore(path, o); err == nil || !strings.Contains(err.Error(), "not empty") {
					t.Errorf("restoring over a store: %v", err)
				}
			}
			if !strings.HasPrefix(got, test.want) {
				t.Errorf("got  %s\nwant %s", got, test.want)
			}
		})
	}
}

// FuzzStatus feeds damaged files, which may be refused but not crash.
func FuzzStatus(f *testing.F) {
	f.Add(1000, byte(1))
	f.Add(4096+24, byte(255))
	dir := f.TempDir()
	store := []byte(nil)
	f.Fuzz(func(t *testing.T, offset int, change byte) {
		if store == nil {
			var err error
			if store, err = os.ReadFile(filepath.Join(unpack(t, "etcd-3.7"), "member/snap/db")); err != nil {
				t.Fatal(err)
			}
		}
		path := filepath.Join(dir, "db")
		file := append([]byte(nil), store...)
		file[uint(offset)%uint(len(file))] ^= change
		if err := os.WriteFile(path, file, 0o600); err != nil {
			t.Fatal(err)
		}
		ReadStatus(path)
	})
}
