package watch

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/tools/screen"
)

func TestMark(t *testing.T) {
	got := mark("load 1.5\nsame", "load 1.72\nsame\nnew")
	want := "load 1." + screen.Reverse + "72" + screen.Plain + "\nsame\n" + screen.Reverse + "new" + screen.Plain
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestClean(t *testing.T) {
	if got := clean("a\tb\x1b[31mc\r\n\x07", false); got != "a        b[31mc\n" {
		t.Errorf("got %q", got)
	}
}
