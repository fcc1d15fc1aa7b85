package backend

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
)

// churn makes a closed file with branch, leaf, overflow, inline and free pages.
func churn(t testing.TB, commits int) string {
	path := filepath.Join(t.TempDir(), "db")
	b, err := Open(path)
	require.NoError(t, err)
	random := rand.New(rand.NewPCG(1, 2))
	for i := range commits {
		batch := &Batch{}
		for range 20 {
			bucket, key := []Bucket{Keys, Keys, Keys, Leases}[random.IntN(4)], Revision(random.Int64N(int64(20*i+20)), 0, false)
			if random.IntN(3) == 0 {
				batch.Delete(bucket, key)
			} else {
				batch.Put(bucket, key, bytes.Repeat([]byte("v"), random.IntN(3)*100))
			}
		}
		batch.Put(Users, []byte("large"), make([]byte, 5000))
		batch.Put(Roles, []byte("account"), []byte("balance=1000"))
		require.NoError(t, b.Commit(batch, uint64(i+1), 1))
		if i%40 == 39 {
			require.NoError(t, b.Defragment())
		}
		require.NoError(t, b.Verify(t.Context()))
	}
	require.NoError(t, b.Close())
	return path
}

func TestChecksumFollowsWrites(t *testing.T) { require.NoError(t, Check(churn(t, 100))) }

// records returns everything that bbolt finds in a file.
func records(t *testing.T, path string) []byte {
	db, err := Read(path)
	require.NoError(t, err)
	var all []byte
	require.NoError(t, db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, bucket *bbolt.Bucket) error {
			return bucket.ForEach(func(key, _ []byte) error {
				if !isChecksum(name, key) {
					all = fmt.Appendf(all, "%s/%s=%s\n", name, key, bucket.Get(key))
				}
				return nil
			})
		})
	}))
	require.NoError(t, db.Close())
	return all
}

// TestChangedByte flips bits all over the file: each one is reported or changes no record.
func TestChangedByte(t *testing.T) {
	path := churn(t, 5)
	want := records(t, path)
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(t, err)
	reported := 0
	for at, was := range bytes.TrimRight(data, "\x00") {
		if at%4096 > 64 && at%37 != 0 {
			continue
		}
		_, err := file.WriteAt([]byte{was ^ 1<<(at%7)}, int64(at))
		require.NoError(t, err)
		if Check(path) != nil {
			reported++
		} else if !bytes.Equal(records(t, path), want) {
			t.Fatalf("the change of byte %d went unnoticed", at)
		}
		_, err = file.WriteAt([]byte{was}, int64(at))
		require.NoError(t, err)
	}
	require.NoError(t, errors.Join(file.Close(), Check(path)))
	t.Log(reported, "reported")
}

func FuzzCheck(f *testing.F) {
	data, err := os.ReadFile(churn(f, 5))
	require.NoError(f, err)
	f.Add(uint(3*4096+10), []byte{0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, at uint, patch []byte) {
		path, changed := filepath.Join(t.TempDir(), "db"), slices.Clone(data)
		copy(changed[at%uint(len(data)):], patch)
		require.NoError(t, os.WriteFile(path, changed, 0o600))
		if b, err := Open(path); err == nil {
			require.NoError(t, errors.Join(b.Commit(&Batch{}, 9, 9), b.Close(), Check(path)))
		}
	})
}

// foreignWrite changes records as a program does that does not know the checksum.
func foreignWrite(t *testing.T, path string, changes ...change) {
	db, err := bbolt.Open(path, 0o600, nil)
	require.NoError(t, err)
	for _, c := range changes {
		require.NoError(t, db.Update(func(tx *bbolt.Tx) error { return tx.Bucket([]byte(c.bucket)).Put(c.key, c.value) }))
	}
	require.NoError(t, db.Close())
}

func TestForeignWrites(t *testing.T) {
	path := churn(t, 2)
	foreignWrite(t, path, change{Roles, []byte("a"), []byte("1")}, change{Meta, []byte(MetaIndex), binary.BigEndian.AppendUint64(nil, 3)})
	require.NoError(t, open(t, path).Close())
	foreignWrite(t, path, change{Roles, []byte("a"), []byte("2")})
	if _, err := Open(path); !errors.Is(err, ErrDamaged) {
		t.Fatalf("a change without a log entry: %v", err)
	}
}

func TestDefragmentKeepsDamageVisible(t *testing.T) {
	path := churn(t, 2)
	b := open(t, path)
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, bytes.ReplaceAll(data, []byte("=1000"), []byte("=9000")), 0o600))
	require.NoError(t, b.Commit(&Batch{}, 3, 1))
	if err := b.Defragment(); !errors.Is(err, ErrDamaged) {
		t.Error(err)
	}
}

func TestNewerStorageVersion(t *testing.T) {
	for _, version := range []string{"9.0.0", "3.8.0", "next"} {
		path := churn(t, 1)
		foreignWrite(t, path, change{Meta, []byte(MetaStorageVersion), []byte(version)})
		before, err := os.ReadFile(path)
		require.NoError(t, err)
		if _, err := Open(path); err == nil || !strings.Contains(err.Error(), version) {
			t.Errorf("%s: %v", version, err)
		}
		if after, err := os.ReadFile(path); err != nil || !bytes.Equal(before, after) {
			t.Errorf("%s: the file was changed (%v)", version, err)
		}
	}
}

// TestDeepTreeIsNotDamage splits and merges pages at several levels, as compactions do.
func TestDeepTreeIsNotDamage(t *testing.T) {
	b, random := open(t, filepath.Join(t.TempDir(), "db")), rand.New(rand.NewPCG(3, 4))
	for i := range uint64(150) {
		batch, first, stride := &Batch{}, random.IntN(1000), 1+random.IntN(2)
		for n := range random.IntN(500) {
			if key := fmt.Appendf(nil, "%0500d", (first+n*stride)%1000); i%3 == 0 {
				batch.Put(Keys, key, nil)
			} else {
				batch.Delete(Keys, key)
			}
		}
		require.NoError(t, errors.Join(b.Commit(batch, i, 1), b.Verify(t.Context())))
	}
}
