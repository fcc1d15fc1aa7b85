package checks

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var word = regexp.MustCompile(`[A-Z]?[a-z]+`)

// betterWord returns what to write for a word in a name that has meant too many things, or "".
func betterWord(name string) string {
	words := word.FindAllString(name, -1)
	for i, w := range words {
		switch strings.TrimSuffix(strings.ToLower(w), "s") {
		case "part":
			return `"definition", or what kind of part it is`
		case "home":
			return `"data node"`
		case "depot":
			return `"blob server"`
		case "share":
			if i == len(words)-1 { // elsewhere it is a verb, as in ShareData
				return `"assignment"`
			}
		}
	}
	return ""
}

// declarations returns the names that a file declares, with the local ones. The name of a test is a sentence, and is left out.
func declarations(file *ast.File) (names, types []string) {
	add := func(expressions ...ast.Expr) {
		for _, e := range expressions {
			if id, isName := e.(*ast.Ident); isName {
				names = append(names, id.Name)
			}
		}
	}
	ast.Inspect(file, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.TypeSpec:
			add(n.Name)
			types = append(types, n.Name.Name)
		case *ast.FuncDecl:
			if !strings.HasPrefix(n.Name.Name, "Test") {
				add(n.Name)
			}
		case *ast.Field:
			for _, id := range n.Names {
				add(id)
			}
		case *ast.ValueSpec:
			for _, id := range n.Names {
				add(id)
			}
		case *ast.AssignStmt:
			add(n.Lhs...)
		case *ast.RangeStmt:
			add(n.Key, n.Value)
		}
		return true
	})
	return names, types
}

func TestTheApplicationLayerHasOneWordForEachThing(t *testing.T) {
	owners := map[string][]string{"trial": nil, "claim": nil, "journal": nil, "place": nil}
	for _, name := range files(t, ".go") {
		if !strings.HasPrefix(name, "pkg/app/") && !strings.HasPrefix(name, "pkg/model/") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, read(t, name), parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		names, types := declarations(file)
		for _, declared := range slices.Concat(names, strings.Split(strings.TrimSuffix(strings.TrimSuffix(name, ".go"), "_test"), "/")) {
			if better := betterWord(declared); better != "" {
				t.Errorf("%s has the name %s; say %s", name, declared, better)
			}
		}
		for _, declared := range types {
			key := strings.ToLower(declared)
			if others, isCounted := owners[key]; isCounted && !strings.HasSuffix(name, "_test.go") {
				owners[key] = append(others, name)
			}
		}
	}
	for name, all := range owners {
		if len(all) > 1 {
			t.Errorf("%s each have a type %s; give the new one a name that says what it is", strings.Join(all, " and "), name)
		}
	}
}

func TestAWordIsFoundOnlyAsAWholeWord(t *testing.T) {
	for name, isRefused := range map[string]bool{
		"part": true, "KeptParts": true, "partID": true, "HomeAt": true, "ParseShare": true, "newDepot": true,
		"Partial": false, "apart": false, "ShareData": false, "isShared": false,
	} {
		if (betterWord(name) != "") != isRefused {
			t.Errorf("%s: refused should be %v", name, isRefused)
		}
	}
}
