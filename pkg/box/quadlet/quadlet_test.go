package quadlet

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

// TestConvert: the input is files, each after a line "-- NAME --"; the output what is made of
// them, or the errors.
func TestConvert(t *testing.T) {
	datadriven.Walk(t, "testdata/units", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var files []*File
			var out strings.Builder
			for _, part := range strings.Split("\n"+d.Input, "\n-- ")[1:] {
				name, text, _ := strings.Cut(part, " --\n")
				f, err := Parse("/etc/containers/systemd/"+name, text)
				if err != nil {
					fmt.Fprintln(&out, err)
					continue
				}
				files = append(files, f)
			}
			services, err := Convert(files)
			for _, s := range services {
				fmt.Fprintf(&out, "-- %s --\n%s", s.Name, s.Text)
				for _, link := range s.Links {
					fmt.Fprintf(&out, "link %s\n", link)
				}
			}
			if err != nil {
				fmt.Fprintln(&out, err)
			}
			return strings.ReplaceAll(out.String(), "\n\n", "\n")
		})
	})
}

func TestWords(t *testing.T) {
	for text, want := range map[string]string{
		`a  b`: `[a b]`, `"a b" c`: `[a b c]`, `'a"b'`: `[a"b]`, `a\x20b\sc\t`: "[a b c\t]", `"" x`: `[ x]`, `"a`: `error`, `\q`: `error`, `"say \"hi\" it\'s"`: `[say "hi" it's]`, "": "[]",
	} {
		words, closed, err := split(text, withEscapes)
		got := fmt.Sprint(words)
		if err != nil || !closed {
			got = "error"
		}
		if got != want {
			t.Errorf("split(%s) = %s, want %s", text, got, want)
		}
	}
}

func FuzzWords(f *testing.F) {
	f.Add(`a "b c" \x41 'd'`)
	f.Fuzz(func(t *testing.T, text string) {
		words, _, err := split(text, withEscapes)
		if err != nil {
			return
		}
		again, _, err := split(join(words), withEscapes)
		if err != nil || fmt.Sprintf("%q", again) != fmt.Sprintf("%q", words) {
			t.Errorf("%q became %q, then %q, %v", text, words, again, err)
		}
	})
}

func FuzzParse(f *testing.F) {
	f.Add("[Container]\nImage=x\\\ny\n# c\n")
	f.Fuzz(func(t *testing.T, text string) {
		if file, err := Parse("/x.container", text); err == nil {
			Convert([]*File{file})
		}
	})
}
