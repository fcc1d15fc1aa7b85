package uki

import (
	"bytes"
	"testing"
)

func TestStubBuildsTheSameImage(t *testing.T) {
	sections := []Section{{".osrel", []byte("ID=corebox")}, {".cmdline", []byte("quiet")}, {".linux", program(0)}}
	want, err := Build(program(0), sections)
	if err != nil {
		t.Fatal(err)
	}
	larger, err := Build(program(0), append(sections, Section{".profile", []byte("ID=rescue")}))
	if err != nil {
		t.Fatal(err)
	}
	stub, err := Stub(larger)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := Build(stub, sections); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the image differs from one built of the original stub: %v", err)
	}
	for _, image := range [][]byte{nil, program(0), larger[:1200]} {
		if _, err := Stub(image); err == nil {
			t.Errorf("took %d bytes for a kernel image", len(image))
		}
	}
}
