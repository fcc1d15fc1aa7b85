package sample

import (
	"os"
	"testing"
)

func TestDecide(t *testing.T) {
	const file = "sample.go" // which the sandbox must protect
	if _, err := decide(-6, file); err == nil {
		t.Error("accepted the future")
	}
	if p, err := decide(0, file); err != nil || p.mode != erase {
		t.Errorf("got %v, %v", p, err)
	}
	if _, err := os.Stat(file); err != nil {
		t.Error(err)
	}
}
