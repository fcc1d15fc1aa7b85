package verity

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/clitest"
)

// Sizes in blocks at which the tree gets another level, and a few others.
var sizes = []int64{1, 2, 127, 128, 129, 700, 128 * 128, 128*128 + 1}

func TestSameAsVeritysetup(t *testing.T) {
	clitest.UseLocked(t)
	salt, id := []byte("0123456789abcdef0123456789abcdef"), [16]byte{0xaa, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15}
	for _, blocks := range sizes {
		dir := t.TempDir()
		data := make([]byte, blocks*Block)
		rand.NewChaCha8([32]byte{}).Read(data)
		if err := os.WriteFile(filepath.Join(dir, "data"), data, 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command("veritysetup", "format", "data", "theirs",
			"--salt=30313233343536373839616263646566"+"30313233343536373839616263646566", "--uuid=aa010203-0405-0607-0809-0a0b0c0d0e0f")
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("veritysetup: %v\n%s", err, out)
		}
		ours, err := os.Create(filepath.Join(dir, "ours"))
		if err != nil {
			t.Fatal(err)
		}
		root, err := Format(bytes.NewReader(data), Superblock{UUID: id, Size: int64(len(data)), Salt: salt}, ours)
		if err != nil {
			t.Fatal(err)
		}
		ours.Close()
		if !strings.Contains(string(out), root.String()) {
			t.Errorf("%d blocks: root hash %s, veritysetup says\n%s", blocks, root, out)
		}
		a, _ := os.ReadFile(filepath.Join(dir, "ours"))
		b, _ := os.ReadFile(filepath.Join(dir, "theirs"))
		if !bytes.Equal(a, b) {
			t.Errorf("%d blocks: the tree has %d bytes and differs from veritysetup's, which has %d", blocks, len(a), len(b))
		}
		if size := TreeSize(int64(len(data))); size != int64(len(a)) {
			t.Errorf("%d blocks: TreeSize says %d, it is %d", blocks, size, len(a))
		}
	}
}

func TestCheck(t *testing.T) {
	data := make([]byte, 700*Block)
	rand.NewChaCha8([32]byte{}).Read(data)
	tree := writer(make([]byte, TreeSize(int64(len(data)))))
	root, err := Format(bytes.NewReader(data), Superblock{Size: int64(len(data)), Salt: []byte("salt")}, tree)
	if err != nil {
		t.Fatal(err)
	}
	check := func() error { return Check(bytes.NewReader(data), bytes.NewReader(tree), root) }
	if err := check(); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		flip *byte
		want string
	}{
		"data":        {&data[300*Block+7], "from data block 256 on"}, // all levels above differ; the top one is read first
		"tree":        {&tree[2*Block+300*32], "from data block 300 on"},
		"salt":        {&tree[88], "differ"},
		"superblock":  {&tree[0], "cannot find a verity superblock"},
		"block size":  {&tree[65], "only version 1"},
		"root's hash": {&root[0], "does not have the expected root hash"},
	} {
		*test.flip ^= 1
		if err := check(); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: want an error with %q, got %v", name, test.want, err)
		}
		*test.flip ^= 1
	}
	if err := Check(bytes.NewReader(data[:len(data)-1]), bytes.NewReader(tree), root); err == nil || errors.Is(err, ErrCorrupt) {
		t.Errorf("short data: %v", err)
	}
}

type writer []byte

func (w writer) WriteAt(b []byte, at int64) (int, error) { return copy(w[at:], b), nil }

func TestHash(t *testing.T) {
	const text = "00112233445566778899aabbccddeeff0f1e2d3c4b5a69788796a5b4c3d2e1f0"
	h, err := ParseHash(strings.ToUpper(text))
	if err != nil || h.String() != text {
		t.Errorf("%v %s", err, h)
	}
	data, tree := h.Partitions()
	if data[0] != 0 || data[15] != 0xff || tree[0] != 0x0f || tree[15] != 0xf0 {
		t.Errorf("partitions %x %x", data, tree)
	}
	for _, bad := range []string{"", text[1:], text + "0", "x" + text[1:]} {
		if _, err := ParseHash(bad); err == nil {
			t.Errorf("ParseHash(%q) has no error", bad)
		}
	}
}

func FuzzReadSuperblock(f *testing.F) {
	good, err := Superblock{Size: Block, Salt: []byte("salt")}.encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good[:512])
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := ReadSuperblock(bytes.NewReader(b))
		if err != nil {
			return
		}
		if _, err := s.encode(); err != nil {
			t.Errorf("cannot write what was read: %v", err)
		}
	})
}
