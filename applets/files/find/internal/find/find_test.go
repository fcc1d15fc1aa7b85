package find

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/tools/tree"
)

func search(t *testing.T, expression string) (found []string, err error) {
	t.Helper()
	var out bytes.Buffer
	host := Host{
		Out: bufio.NewWriter(&out), Now: time.Now(),
		Ask:  func(string, ...any) bool { return false },
		Warn: func(err error) { t.Error(err) },
	}
	e, err := Parse(strings.Fields(expression), tree.Physical, host)
	if err != nil {
		return nil, err
	}
	if err := e.Run([]string{"."}); err != nil {
		t.Fatal(err)
	}
	host.Out.Flush()
	found = strings.Fields(out.String())
	slices.Sort(found)
	return found, nil
}

// How and, or, not, comma and actions bind, which is where scripts go wrong.
func TestGrammar(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"a", "b", "c"} {
		if err := os.WriteFile(name, []byte(name), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for expression, want := range map[string]string{
		"":                                   ". ./a ./b ./c",
		"-name a -o -name b":                 "./a ./b",
		"-name a -o -name b -print":          "./b",
		"( -name a -o -name b ) -print":      "./a ./b",
		"-name a -o -name b -name c":         "./a",
		"! -name a -type f":                  "./b ./c",
		"! ( -name a -o -name b ) -type f":   "./c",
		"-name a , -name b":                  "./b",
		"-type f -name a -print -o -name b":  "./a",
		"-name a -prune -o -type f -print":   "./b ./c",
		"-mindepth 1 -not -name a -size -2c": "./b ./c",
	} {
		found, err := search(t, expression)
		if got := strings.Join(found, " "); err != nil || got != want {
			t.Errorf("find . %s: %s, %v, want %s", expression, got, err, want)
		}
	}
}

// The fifth minute begins after four.
func TestMinutes(t *testing.T) {
	t.Chdir(t.TempDir())
	now := time.Date(2024, 3, 5, 12, 0, 0, 0, time.UTC)
	if err := errors.Join(os.WriteFile("file", nil, 0o644), os.Chtimes("file", now, now.Add(-270*time.Second))); err != nil {
		t.Fatal(err)
	}
	for expression, want := range map[string]bool{
		"-mmin 5": true, "-mmin 4": false, "-mmin +4": true, "-mmin +5": false, "-mmin -5": true, "-mmin -4": false, "-mmin 4.6": true,
		"-mtime 0": true, "-mtime -1": true, "-mtime +0": false,
	} {
		e, err := Parse(strings.Fields(expression+" -print"), tree.Physical, Host{Out: bufio.NewWriter(io.Discard), Now: now})
		if err != nil {
			t.Fatal(err)
		}
		if err := e.Run([]string{"file"}); err != nil {
			t.Fatal(err)
		}
		if found := e.Out.Buffered() > 0; found != want {
			t.Errorf("find file %s: %v", expression, found)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	for _, expression := range []string{
		"-o", "-name a -o", "(", ")", "( )", "( -name a", "-name a )", "!", "-name", "a", "-exec ;", "-exec echo", "-exec {} +",
		"-newerxy a", "-newer no-such-file", "-perm 999", "-perm", "-size k", "-mmin x", "-maxdepth -1", "-user no-such-user", "-regex \\(", "-printf %", "-printf %T",
	} {
		if _, err := search(t, expression); err == nil {
			t.Errorf("find . %s is no error", expression)
		}
	}
}

func TestFromEmacs(t *testing.T) {
	for pattern, want := range map[string]string{`a+b?`: `a\+b\?`, `\(a\|b\)`: `\(a\|b\)`, `a\+`: `a+`, `[+?]+`: `[+?]\+`, `[]+]+`: `[]+]\+`, `[^]+]`: `[^]+]`} {
		if got := fromEmacs(pattern); got != want {
			t.Errorf("fromEmacs(%s) = %s, want %s", pattern, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("( -name a -o ! -type f ) -printf %-5s\\n%TY")
	f.Add("-size +1k , -perm /u=w -mmin 1.5")
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = Parse(strings.Fields(text), tree.Physical, Host{}) // must not panic
	})
}
