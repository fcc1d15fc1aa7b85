package stream

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestABodyReadsItsFilesAtEachSending(t *testing.T) {
	file, err := os.Create(t.TempDir() + "/upload")
	require.NoError(t, err)
	defer func() { require.NoError(t, file.Close()) }()
	require.NoError(t, file.Truncate(3))
	var body Body
	_, err = body.Write([]byte("<"))
	require.NoError(t, err)
	require.NoError(t, body.Add(file))
	require.NoError(t, body.Add(strings.NewReader(">")))
	require.EqualValues(t, 5, body.Size)
	for _, text := range []string{"one", "two"} {
		require.NoError(t, os.WriteFile(file.Name(), []byte(text), 0o600))
		sent, err := io.ReadAll(body.Open())
		require.NoError(t, err)
		require.Equal(t, "<"+text+">", string(sent))
	}
}
