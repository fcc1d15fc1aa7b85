package checks

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func withoutCodeBlocks(text string) string {
	return regexp.MustCompile("(?ms)^ *```.*?^ *```").ReplaceAllString(text, "")
}

// anchors returns the fragments that lead to the headings of a page.
func anchors(text string) (list []string) {
	punctuation := regexp.MustCompile(`[^\pL\pN _-]`)
	for _, m := range regexp.MustCompile(`(?m)^#+ (.*)`).FindAllStringSubmatch(withoutCodeBlocks(text), -1) {
		list = append(list, strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return list
}

func TestLinks(t *testing.T) {
	link := regexp.MustCompile(`\]\(([^):#\s]*)(?:#([^)\s]*))?\)`)
	for _, page := range files(t, ".md") {
		for _, m := range link.FindAllStringSubmatch(withoutCodeBlocks(read(t, page)), -1) {
			target := page
			if m[1] != "" {
				target = path.Join(path.Dir(page), m[1])
			}
			if _, err := fs.Stat(repository(), target); err != nil {
				t.Errorf("%s links to %s, which does not exist: correct or remove the link", page, target)
			} else if m[2] != "" && !slices.Contains(anchors(read(t, target)), m[2]) {
				t.Errorf("%s links to %s#%s: use one of %v", page, target, m[2], anchors(read(t, target)))
			}
		}
	}
}

// The make targets and variables, and the tests, that the manual names exist.
func TestNamedTargetsAndTestsExist(t *testing.T) {
	makefile, tests := read(t, "Makefile"), map[string]bool{}
	declared := regexp.MustCompile(`(?m)^func (Test\w+)`)
	for _, file := range files(t, "_test.go") {
		for _, m := range declared.FindAllStringSubmatch(read(t, file), -1) {
			tests[m[1]] = true
		}
	}
	call := regexp.MustCompile("(?m)(?:^(?:\\w+=\\S+ )?|`)(?:sudo )?make ([a-z][a-z-]*)((?: +\\w+=[^ `\n]*)*)(?:`| *#|$)")
	variable, test := regexp.MustCompile(` (\w+)=`), regexp.MustCompile("`(Test[A-Z]\\w+)`")
	for _, page := range files(t, ".md") {
		text := read(t, page)
		for _, m := range call.FindAllStringSubmatch(text, -1) {
			if !strings.Contains(makefile, "\n"+m[1]+":") {
				t.Errorf("%s: there is no target `make %s`", page, m[1])
			}
			for _, v := range variable.FindAllStringSubmatch(m[2], -1) {
				if !strings.Contains(makefile, "$("+v[1]+")") {
					t.Errorf("%s: the Makefile does not use %s", page, v[1])
				}
			}
		}
		for _, m := range test.FindAllStringSubmatch(text, -1) {
			if !tests[m[1]] {
				t.Errorf("%s: there is no %s", page, m[1])
			}
		}
	}
}
