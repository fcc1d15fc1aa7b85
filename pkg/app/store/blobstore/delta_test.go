package blobstore

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func noise(seed byte, size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(data)
	return data
}

// archiveOf returns the blob for some contents, which it spreads over files.
func archiveOf(contents []byte, fileSize int) string {
	var s project.Service
	for data := range slices.Chunk(contents, fileSize) {
		s.Files = append(s.Files, project.File{Path: fmt.Sprint(len(s.Files)), Data: data})
	}
	_, blob := s.Archived("salt")
	return string(blob)
}

// uploadAfter sends a blob that has a base.
func (c *cluster) uploadAfter(base, blob string) {
	c.Helper()
	c.bases = map[string]string{digestOf(blob): digestOf(base)}
	require.NoError(c, c.upload(blob))
	c.has("abc", blob)
}

func TestAnEditCrossesTheLinkAlone(t *testing.T) {
	const size = 4 << 20
	c, contents := newCluster(t), noise(1, size)
	base := archiveOf(contents, 40_000)
	c.uploadAfter("which no replica has", base)
	require.Greater(t, c.link.Load(), int64(size))
	for name, edited := range map[string][]byte{
		"a byte more at the beginning": slices.Concat([]byte("x"), contents),
		"another byte in the middle":   slices.Concat(contents[:size/2], []byte{^contents[size/2]}, contents[size/2+1:]),
		"a file less":                  slices.Concat(contents[:400_000], contents[440_000:]),
	} {
		blob := archiveOf(edited, size+1)
		c.uploadAfter(base, blob)
		require.Less(t, c.link.Load(), int64(size/20), name)
		require.EqualValues(t, 3+1, c.requests.Load(), "a delta takes no further request")
		extracted, err := project.Extract(strings.NewReader(blob))
		require.NoError(t, err)
		require.True(t, bytes.Equal(edited, extracted), name)
	}
}

func TestABlobTravelsWholeIfItsDeltaFails(t *testing.T) {
	contents := noise(2, 300<<10)
	base, blob := archiveOf(contents, 1000), archiveOf(append(contents, 'x'), 1000)
	for name, accident := range map[string]func(Store, *Gathered){
		"the replica sends no pieces": func(_ Store, g *Gathered) { g.Pieces = nil },
		"the base is deleted":         func(s Store, _ *Gathered) { _ = os.Remove(s.File("shop", digestOf(base))) },
		"the base is damaged": func(s Store, _ *Gathered) {
			_ = os.WriteFile(s.File("shop", digestOf(base)), noise(3, len(base)), 0o600)
		},
	} {
		c := newCluster(t)
		require.NoError(t, c.upload(base))
		c.afterGather = accident
		c.uploadAfter(base, blob)
		require.Greater(t, c.link.Load(), int64(len(blob)), name)
	}
}

func TestABaseIsABlobOfTheSameGroup(t *testing.T) {
	s, private := newCluster(t).stores["a"], "of another group"
	digest := digestOf(private)
	require.NoError(t, Write(s.File("blog", digest), digest, strings.NewReader(private)))
	for _, base := range []string{digest, "../blog/" + digest} {
		require.Empty(t, s.Describe("shop", []string{digest}, map[string]string{digest: base}))
		var body bytes.Buffer
		require.NoError(t, compress(&body, strings.NewReader(private), []Piece{pieceOf([]byte(private))}))
		request, response := httptest.NewRequest(http.MethodPut, "/", &body), httptest.NewRecorder()
		request.Header.Set("Content-Encoding", encoding)
		request.Header.Set(baseHeader, base)
		s.Serve(response, request, "shop", digest)
		require.Equal(t, http.StatusInternalServerError, response.Code)
		require.NoFileExists(t, s.File("shop", digest))
	}
}

func FuzzDelta(f *testing.F) {
	const header = project.MemberHeader
	f.Add([]byte("a"+header+"b"+header+"c"), []byte(header+"c"+header+header+"b"+header))
	f.Add(noise(4, 3*maxPiece), noise(4, 2*maxPiece+1))
	f.Add([]byte("base"), []byte("\x01\xff\xff\xff\xff\xff\xff\xff\xff\x00\x00\x00\x01"))
	f.Add([]byte{}, []byte{})
	f.Fuzz(func(t *testing.T, base, blob []byte) {
		var pieces []Piece
		for scanner := scanPieces(iotest.HalfReader(bytes.NewReader(base))); scanner.Scan(); {
			pieces = append(pieces, pieceOf(scanner.Bytes()))
		}
		var delta bytes.Buffer
		require.NoError(t, writeDelta(&delta, bytes.NewReader(blob), pieces))
		rebuilt, err := io.ReadAll(&deltaReader{delta: &delta, base: bytes.NewReader(base)})
		require.NoError(t, err)
		require.True(t, bytes.Equal(blob, rebuilt))
		_, _ = io.Copy(io.Discard, &deltaReader{delta: bytes.NewReader(blob), base: bytes.NewReader(base)}) // which is no delta
	})
}
