package transfer

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAnOversizedDefinitionOfRelease070IsRead(t *testing.T) {
	written := Definition{Revision: 3, Services: []project.Service{withFile("db", 10), withFile("php", 27e6), withFile("web", 27e6)}}
	text, err := json.Marshal(written)
	require.NoError(t, err)
	require.Greater(t, len(text), frameOf070)

	read, err := ReadDefinition(bytes.NewReader(text), "db")
	require.NoError(t, err)
	require.Less(t, len(encode(Reply{Definition: read})), frameOf070)
	require.Equal(t, 3, read.Revision)
	require.Equal(t, written.Services[0], read.Services[0])
	require.True(t, read.Services[1].LacksFiles())
	require.True(t, read.Services[1].WithFilesFrom(written.Services[:1]).LacksFiles(), "db has other files")
	require.Equal(t, written.Services[1].Summary(), read.Services[1].WithFilesFrom(read.Services).Summary())

	archived, _ := written.Services[1].Archived("salt")
	require.Equal(t, archived, read.Services[1].WithFilesFrom([]project.Service{archived}))
}
