package verity

import (
	"bytes"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAMalformedTreeIsRefused(t *testing.T) {
	data := bytes.NewReader(make([]byte, 2*Block))
	tree := writer(make([]byte, TreeSize(data.Size())))
	root, err := Format(data, Superblock{Size: data.Size()}, tree)
	require.NoError(t, err)
	for field, at := range map[string]int{"version": 8, "hash type": 12, "algorithm": 32, "hash block": 69, "no blocks": 72, "too many blocks": 79, "salt size": 81} {
		tree[at] ^= 2
		_, err := ReadSuperblock(bytes.NewReader(tree))
		require.Error(t, err, field)
		tree[at] ^= 2
	}
	_, err = ReadSuperblock(bytes.NewReader(tree[:511]))
	require.ErrorIs(t, err, io.EOF)
	require.ErrorIs(t, Check(data, bytes.NewReader(tree[:len(tree)-1]), root), io.EOF)
}
