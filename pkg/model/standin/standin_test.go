package standin

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPointersAndCiphertextsAreRecognised(t *testing.T) {
	const sealed = "ENC[AES256_GCM,data:Zm9v,iv:YmFy+/==,tag:YmF6==,type:str]"
	lfs := "version https://git-lfs.github.com/spec/v1\noid sha256:" + strings.Repeat("0a", 32) + "\nsize 5\n"
	for text, want := range map[string]struct{ content, secret, nodeFile error }{
		lfs:                                   {ErrPointer, ErrPointer, ErrPointer},
		strings.ReplaceAll(lfs, "\n", "\r\n"): {ErrPointer, ErrPointer, ErrPointer},
		"A pointer looks so:\n" + lfs:         {},
		"A=1\nPASSWORD=" + sealed + "\n":      {nil, ErrEncrypted, ErrEncrypted},
		`{"data": "` + sealed + `"}`:          {nil, ErrEncrypted, nil},
		"PASSWORD=ENC[of another tool]":       {},
		"":                                    {},
	} {
		require.Equal(t, want.content, CheckContent([]byte(text)), text)
		require.Equal(t, want.secret, CheckSecret([]byte(text)), text)
		require.Equal(t, want.nodeFile, CheckNodeFile([]byte(text)), text)
	}
}
