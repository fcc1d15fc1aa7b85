package hostfile

import (
	"io/fs"
	"testing"
	"testing/fstest"
)

func TestModesThatWindowsLacks(t *testing.T) {
	files := fstest.MapFS{
		"script":  {Data: []byte("#!/bin/sh\n"), Mode: 0o666},
		"program": {Data: []byte("\x7fELF\x02"), Mode: 0o444},
		"text":    {Data: []byte("# a comment"), Mode: 0o666},
		"empty":   {Mode: 0o666},
		"dir":     {Mode: fs.ModeDir | 0o777},
	}
	for name, want := range map[string]fs.FileMode{"script": 0o755, "program": 0o755, "text": 0o644, "empty": 0o644, "dir": fs.ModeDir | 0o755} {
		if got := guessMode(files, name, files[name].Mode.Type()); got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}
