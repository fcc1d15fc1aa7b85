package main

import (
	"os"
	"strings"
	"testing"
)

func TestFindsWhatOneArchitectureLacks(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"go.mod":  "module example.com/m\n\ngo 1.21\n",
		"main.go": "package main\n\nimport \"syscall\"\n\nfunc main() { _ = syscall.Dup2(1, 2) }\n",
	} {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := run("linux/amd64", []string{"."}); err != nil {
		t.Error(err)
	}
	if err := run("linux/arm64", []string{"."}); err == nil || !strings.Contains(err.Error(), "main.go:5:27: undefined: syscall.Dup2") {
		t.Errorf("on arm64: %v", err)
	}
}
