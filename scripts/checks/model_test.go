package checks

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// withEffects are the libraries that reach a file, a process, a socket or the kernel.
func withEffects() []string {
	return strings.Fields(`os syscall io/ioutil log net/http golang.org/x/sys go.etcd.io google.golang.org/grpc github.com/sirupsen/logrus
		github.com/google/nftables github.com/mdlayher github.com/vishvananda github.com/moby/moby/client`)
}

// effectsIn returns the names with an effect that a Go file uses. impure are our own packages that link such a library.
func effectsIn(t *testing.T, source string, impure []string) (found []string) {
	isPure := regexp.MustCompile(`^(os\.Expand|net/http\.Status\w+)$`).MatchString
	hasEffect := regexp.MustCompile(`^(net\.(Dial|Listen|Lookup|Resolve|Interface)\w*|path/filepath\.(Abs|EvalSymlinks|Glob|Walk\w*)|fmt\.Print\w*)$`).MatchString
	file, err := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution)
	require.NoError(t, err)
	imported := map[string]string{}
	for _, spec := range file.Imports {
		library := strings.TrimPrefix(strings.Trim(spec.Path.Value, `"`), module+"/")
		name := path.Base(library)
		if spec.Name != nil {
			name = spec.Name.Name
		}
		imported[name] = library
		hasPureNames := library == "os" || library == "net/http"
		if !hasPureNames && (within(library, withEffects()...) || slices.Contains(impure, library)) {
			found = append(found, library)
		}
	}
	for node := range ast.Preorder(file) {
		selector, isSelector := node.(*ast.SelectorExpr)
		if !isSelector {
			continue
		}
		qualifier, isName := selector.X.(*ast.Ident)
		if !isName {
			continue
		}
		library := imported[qualifier.Name]
		name := library + "." + selector.Sel.Name
		if hasEffect(name) || (library == "os" || library == "net/http") && !isPure(name) {
			found = append(found, name)
		}
	}
	return found
}

func TestTheModelDoesNoIO(t *testing.T) {
	outside := sourceImports(t)
	maps.DeleteFunc(outside, func(dir string, _ []string) bool { return within(dir, "pkg/model") })
	impure := slices.Collect(maps.Keys(importers(outside, withEffects()...)))
	require.Contains(t, impure, "pkg/base/atomicfile")
	for _, name := range files(t, ".go") {
		if !within(name, "pkg/model") || strings.HasSuffix(name, "_test.go") {
			continue
		}
		for _, effect := range effectsIn(t, read(t, name), impure) {
			t.Errorf("%s uses %s. The model has types, their formats and pure rules: move the code to its owner, or pass the value down.", name, effect)
		}
	}
}

func TestEffectsAreFound(t *testing.T) {
	for source, want := range map[string]string{
		`import "os"; var _ = os.Expand`:              "",
		`import "net"; var _ = net.SplitHostPort`:     "",
		`import "net/http"; var _ = http.StatusOK`:    "",
		`import system "os"; var _ = system.ReadFile`: "os.ReadFile",
		`import "net"; var _ net.Dialer`:              "net.Dialer",
		`import "net/http"; var _ = http.Get`:         "net/http.Get",
		`import "os/exec"`:                            "os/exec",
		`import "go.etcd.io/etcd/client/v3"`:          "go.etcd.io/etcd/client/v3",
		`import "` + module + `/pkg/base/atomicfile"`: "pkg/base/atomicfile",
	} {
		require.Equal(t, want, strings.Join(effectsIn(t, "package p; "+source, []string{"pkg/base/atomicfile"}), " "), source)
	}
}
