package session

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// verbsOfTransfers reads the source, so that a new verb is tried too.
func verbsOfTransfers(t *testing.T) (verbs []transfer.Verb) {
	file, err := parser.ParseFile(token.NewFileSet(), "../transfer/transfer.go", nil, 0)
	require.NoError(t, err)
	for node := range ast.Preorder(file) {
		if n, isSpec := node.(*ast.ValueSpec); isSpec && n.Type != nil && types.ExprString(n.Type) == "Verb" {
			verbs = append(verbs, transfer.Verb(strings.Trim(types.ExprString(n.Values[0]), `"`)))
		}
	}
	require.Contains(t, verbs, transfer.Install)
	return verbs
}

func TestADeployerCanNeitherReadNorReplaceData(t *testing.T) {
	refused := []transfer.Request{
		{Verb: transfer.BackUp, Backup: transfer.Backup{AcceptsSize: true}},
		{Verb: transfer.BackUp, Backup: transfer.Backup{Repairs: true}},
		{Verb: transfer.BackUp, Backup: transfer.Backup{Settings: map[string]project.Backup{"db": {}}}},
	}
	for _, verb := range verbsOfTransfers(t) {
		if verb != transfer.BackUp && verb != transfer.Probe && verb != transfer.Survey {
			refused = append(refused, transfer.Request{Verb: verb})
		}
	}
	for _, request := range refused {
		near, far := net.Pipe()
		go Serve(t.Context(), operation.Node{}, "shop", true, far, far)
		client := transfer.NewClient(t.Context(), func(_, _ string) {})
		_, err := client.Open("n1", near).Call(request)
		client.Close()
		require.ErrorContains(t, err, "permission denied", request.Verb)
	}
}
