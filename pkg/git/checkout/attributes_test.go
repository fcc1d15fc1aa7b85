package checkout

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/gittest"
)

// commitAsTheyAre stores files without the conversions of git add.
func commitAsTheyAre(git gittest.Repository, files map[string]string) {
	var script strings.Builder
	script.WriteString("commit refs/heads/main\ncommitter Ann <ann> 1 +0000\ndata 0\n")
	for name, text := range files {
		fmt.Fprintf(&script, "M 644 inline %s\ndata %d\n%s\n", name, len(text), text)
	}
	git.GitWith(script.String(), "fast-import", "--quiet", "--force")
}

func TestFilesHaveTheBytesOfAClone(t *testing.T) {
	files := map[string]string{}
	top := "\ufeff* ident\n[attr]windows text eol=crlf\n# * ident\n"
	for i, settings := range []string{
		"eol=crlf", "text", "text=auto eol=crlf", "eol=lf", "eol=crlf -text", "eol=crlf binary", "eol=crlf binary -binary", "eol=crlf -crlf",
		"windows", "windows !eol", "ident", "ident eol=crlf", "filter=other ident", "working-tree-encoding=utf-8", "working-tree-encoding=UTF-16",
		"working-tree-encoding=UTF-16BE", "working-tree-encoding=UTF-16LE-BOM eol=crlf", "working-tree-encoding=utf-16le ident",
	} {
		top += fmt.Sprintf("/settings%d/* %s\r\n", i, settings)
		for j, text := range []string{"", "ä\n😀\n", "a\r\nb\n", "a\rb\n", "a\x00\n", "a\x01\n", "a\n\x1a", "$Id$ $Id: old $\n$Id: x y z $ $Id:\n$ $Id"} {
			files[fmt.Sprint("settings", i, "/", j)] = text
		}
	}
	for i, pattern := range []string{
		"*.bat", "/*.bat", "sub", "sub/", "sub/*", "sub/**", "**/deep/*.bat", "sub/**/a.bat", "?.ba[s-u]", "[!a].bat", `"b c.bat"`,
		"b[[:space:]]c.bat", `\a.bat`, "!a.bat", "A.BAT", "**", "s**t", "[",
	} {
		dir := fmt.Sprint("pattern+", i, "/")
		files[dir+".gitattributes"] = pattern + " eol=crlf\n[attr]windows -text\n"
		for _, name := range []string{"a.bat", "b.bat", "b c.bat", "sub/a.bat", "sub/deep/a.bat", "sub/deep/b.bat"} {
			files[dir+name] = "text\n"
		}
		files[dir+"sub/deep/.gitattributes"] = "b.bat eol=lf"
	}
	files[".gitattributes"] = top
	git := gittest.New(t)
	commitAsTheyAre(git, files)
	clone := t.TempDir()
	git.Git("clone", "-q", ".", clone)

	reply, dir := fetch(t, overHTTPS(t, git.Handler(token)))
	require.Empty(t, reply.Failure)
	converted := 0
	for name, stored := range files {
		want, err := os.ReadFile(filepath.Join(clone, name))
		require.NoError(t, err)
		got, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		assert.Equal(t, string(want), string(got), name)
		if string(want) != stored {
			converted++
		}
	}
	require.Greater(t, converted, 70)
}

func TestAnEncodingThatIsNotSupportedIsNamed(t *testing.T) {
	git := gittest.New(t)
	commitAsTheyAre(git, map[string]string{".gitattributes": "*.txt working-tree-encoding=SHIFT-JIS", "docs/a.txt": "あ", "fleet/web.bu": ""})
	r := overHTTPS(t, git.Handler(token))
	reply, _ := fetch(t, r)
	require.Contains(t, reply.Failure, `.gitattributes gives it the working-tree-encoding "SHIFT-JIS"`)
	require.Equal(t, "docs/a.txt", reply.File)
	r.Settings.Path = "fleet"
	reply, _ = fetch(t, r)
	require.Empty(t, reply.Failure)
}

func FuzzAttributes(f *testing.F) {
	f.Add("[attr]a a eol=crlf\n\"*\" a ident working-tree-encoding=UTF-16 - ! =")
	f.Fuzz(func(t *testing.T, text string) {
		content, err := convert([]byte("$Id$\n"), plumbing.ZeroHash, attributesOf("a/b", parseRules(".", text)))
		require.Equal(t, err == nil, len(content) > 0)
	})
}
