package checks

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/model/layout"
)

// sourcesWith returns the parsed Go files, other than tests, that contain one of some words.
func sourcesWith(t *testing.T, words ...string) map[string]*ast.File {
	parsed := map[string]*ast.File{}
	for _, name := range files(t, ".go") {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		text := read(t, name)
		if !slices.ContainsFunc(words, func(word string) bool { return strings.Contains(text, word) }) {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		parsed[name] = file
	}
	return parsed
}

// eachConstant visits the constants of a file that have a value. Their type may be nil.
func eachConstant(file *ast.File, visit func(name string, typ, value ast.Expr)) {
	ast.Inspect(file, func(n ast.Node) bool {
		if d, ok := n.(*ast.GenDecl); ok && d.Tok == token.CONST {
			for _, spec := range d.Specs {
				s := spec.(*ast.ValueSpec)
				for i, value := range s.Values {
					visit(s.Names[i].Name, s.Type, value)
				}
			}
		}
		return true
	})
}

// layoutKeys returns the keys of package layout by the names of their constants.
func layoutKeys(t *testing.T) map[string]string {
	file, err := parser.ParseFile(token.NewFileSet(), "", read(t, "pkg/model/layout/keys.go"), 0)
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]ast.Expr{}
	eachConstant(file, func(name string, _, value ast.Expr) { values[name] = value })
	var evaluate func(ast.Expr) string
	evaluate = func(e ast.Expr) string {
		switch e := e.(type) {
		case *ast.BinaryExpr:
			return evaluate(e.X) + evaluate(e.Y)
		case *ast.Ident:
			return evaluate(values[e.Name])
		}
		text, _ := strconv.Unquote(types.ExprString(e)) // anything else has no row
		return text
	}
	keys := map[string]string{}
	for name, value := range values {
		keys[name] = evaluate(value)
	}
	return keys
}

func TestEachKeyHasOneRow(t *testing.T) {
	rows := map[string]int{}
	for _, row := range layout.Table() {
		rows[row.Key]++
	}
	for name, key := range layoutKeys(t) {
		if rows[key] != 1 {
			t.Errorf("layout.%s has %d rows in layout.Table", name, rows[key])
		}
		delete(rows, key)
	}
	for key := range rows {
		t.Errorf("the row %s needs a constant in pkg/model/layout/keys.go", key)
	}
}

// otherViews has the types that read a part of a row's value, or share its prefix, by that row's constant.
func otherViews() map[string][]string {
	return map[string][]string{
		"Recovery": {"keys.RehearsalMark"},
		"Runs":     {"map[string]project.Certificate"}, // below project.ProxyReports
	}
}

func TestATypedKeyHasTheTypeOfItsRow(t *testing.T) {
	keys := layoutKeys(t)
	typed, ofLayout := regexp.MustCompile(`^keyspace\.(Key|Map)\[\*?(.*)\]$`), regexp.MustCompile(`^layout\.(\w+)( \+ \w+\.\w+)?$`)
	for name, file := range sourcesWith(t, "keyspace.Key[", "keyspace.Map[") {
		eachConstant(file, func(constant string, typ, value ast.Expr) {
			if call, isConversion := value.(*ast.CallExpr); isConversion && typ == nil {
				typ, value = call.Fun, call.Args[0]
			}
			declared := typed.FindStringSubmatch(types.ExprString(typ))
			if declared == nil {
				return
			}
			opened := ofLayout.FindStringSubmatch(types.ExprString(value))
			if opened == nil {
				t.Errorf("%s: %s must be a constant of package layout; add one there, with its row", name, constant)
				return
			}
			row := layout.RowOf(keys[opened[1]])
			if row.IsPrefix() != (declared[1] == "Map") {
				t.Errorf("%s: %s cannot be a %s of %s", name, constant, declared[1], row.Key)
			}
			inPackage := func(typ string) bool { return strings.ReplaceAll(typ, file.Name.Name+".", "") == declared[2] }
			if !slices.ContainsFunc(append(otherViews()[opened[1]], row.Type, "[]byte", "string"), inPackage) {
				t.Errorf("%s: %s has the type %s, and its row in layout.Table has %q", name, constant, declared[2], row.Type)
			}
		})
	}
}

// rawClients has the files that build requests themselves, each with its reason.
func rawClients() map[string]string {
	const forwards, updater = "it passes on the requests of others", "the updater also works with a store that is no cluster's"
	return map[string]string{
		"pkg/app/client/apps/lost.go":                           forwards,
		"pkg/app/store/gateway/relay.go":                        forwards,
		"pkg/app/store/gateway/serve.go":                        forwards,
		"pkg/app/store/records/snapshot.go":                     "it answers later requests from the bytes of one read",
		"pkg/update/internal/lock/members.go":                   updater,
		"pkg/update/internal/lock/nodes.go":                     updater,
		"pkg/update/internal/lock/store.go":                     updater,
		"pkg/cluster/authority/claims.go":                       "a token's uses are counted by its key's version, and compared by a range of values",
		"pkg/cluster/authority/tickets.go":                      "it reads the version and the bytes of a token's key for claims.go",
		"pkg/cluster/discovery/internal/lockqueue/lockqueue.go": "a read and a watch share one decoder, which keeps a damaged entry's bytes",
		"pkg/cluster/events/keeper.go":                          "it sorts and limits its reads, and moves keys unread",
		"pkg/cluster/events/list.go":                            "it sorts, filters and limits by revision",
		"pkg/kubernetes/internal/record/record.go":              "it needs the store's Raft term, and its deletion of all objects may take long",
		"pkg/noded/dashboard/keys.go":                           "it pages through the user's own keys",
		"pkg/noded/internal/delivery/turns.go":                  "one nested transaction takes a turn, or moves it to another lease",
		"pkg/noded/notify/undecided.go":                         "it reads when its conditions fail",
	}
}

// rawRequest returns the first call in a file that builds or sends a request. Without types, a call counts as the client's
// if it has that method's name and a context as its first argument, and its receiver is named like a client.
func rawRequest(file *ast.File) (found string) {
	builds := regexp.MustCompile(`^clientv3\.(Op(Put|Get|Delete|Txn)|Compare|With\w+)$`)
	sends := regexp.MustCompile(`(?i:store|kv|client)(\(\))?\.(Get|Put|Delete|Do)$|\.Txn$`)
	isContext := regexp.MustCompile(`^(ctx|call|limited|\w*[cC]ontext\b.*|.*\.(ctx|Context\(\)))$`)
	ast.Inspect(file, func(n ast.Node) bool {
		if call, isCall := n.(*ast.CallExpr); isCall && found == "" {
			callee := types.ExprString(call.Fun)
			isSent := sends.MatchString(callee) && len(call.Args) > 0 && isContext.MatchString(types.ExprString(call.Args[0]))
			if isSent || builds.MatchString(callee) && callee != "clientv3.WithRequireLeader" {
				found = callee
			}
		}
		return found == ""
	})
	return found
}

func TestOnlyKeyspaceBuildsRequests(t *testing.T) {
	allowed := rawClients()
	for name, file := range sourcesWith(t, "clientv3.", ".Txn(", "tore.Get(", "tore.Put(", "tore.Delete(") {
		if within(name, "pkg/cluster/keyspace", "pkg/cluster/mirror", "pkg/kv", "applets/node/kvctl", "pkg/testbed", "scripts") {
			continue
		}
		call := rawRequest(file)
		if call == "" {
			continue
		}
		if allowed[name] == "" {
			t.Errorf("%s calls %s; use a typed key of package keyspace instead", name, call)
		}
		delete(allowed, name)
	}
	for name := range allowed {
		t.Errorf("%s no longer builds a request; delete it from rawClients", name)
	}
}
