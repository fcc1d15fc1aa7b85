package checks

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// readersOfErrors may search the text of an error, for a reason each. Most are the one edge to a program that gives only words.
var readersOfErrors = map[string]string{
	"applets/network/curl/failure.go":       "net/http",
	"pkg/app/client/catalog/destination.go": "it only rewords a message",
	"pkg/app/composefile/reader.go":         "Compose's library",
	"pkg/app/supply/pull.go":                "a registry, by way of the engine's API",
	"pkg/box/engine/launchfailure.go":       "libcontainer",
	"pkg/cluster/contexts/relay.go":         "ssh",
	"pkg/cluster/takeover/login.go":         "ssh",
	"pkg/model/project/https.go":            "crypto/tls",
	"pkg/node/config/document/yaml.go":      "the parser of YAML",
	"pkg/node/nodedconf/render/secrets.go":  "text/template",
	"pkg/node/plan/lint_engine.go":          "package flag",
}

// searchesAnError reports whether a node passes x.Error() to a function that searches a text, or compares it with a literal.
func searchesAnError(node ast.Node) bool {
	isText := func(e ast.Expr) bool {
		_, isCall := e.(*ast.CallExpr)
		return isCall && strings.HasSuffix(types.ExprString(e), ".Error()")
	}
	switch n := node.(type) {
	case *ast.CallExpr:
		return slices.ContainsFunc(n.Args, isText) && searches.MatchString(types.ExprString(n.Fun))
	case *ast.BinaryExpr:
		_, isLiteral := n.Y.(*ast.BasicLit)
		return isLiteral && (n.Op == token.EQL || n.Op == token.NEQ) && isText(n.X)
	case *ast.SwitchStmt:
		return n.Tag != nil && isText(n.Tag)
	}
	return false
}

var searches = regexp.MustCompile(`^strings\.(Contains|Has|Cut|Index|LastIndex|EqualFold|TrimPrefix|TrimSuffix)|\.(MatchString|FindString|FindAllString)`)

func TestNothingDecidesByTheWordsOfAnError(t *testing.T) {
	found := map[string]bool{}
	for _, name := range files(t, ".go") {
		text := read(t, name)
		if strings.HasSuffix(name, "_test.go") || !within(name, "pkg", "applets") || !strings.Contains(text, ".Error()") {
			continue
		}
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, name, text, parser.SkipObjectResolution)
		require.NoError(t, err)
		for node := range ast.Preorder(file) {
			if !searchesAnError(node) {
				continue
			}
			found[name] = true
			if readersOfErrors[name] == "" {
				t.Errorf("%s reads the words of an error; give the error a code of package errcode, and use errors.Is", positions.Position(node.Pos()))
			}
		}
	}
	for name := range readersOfErrors {
		assert.True(t, found[name], "%s no longer needs its entry", name)
	}
}
