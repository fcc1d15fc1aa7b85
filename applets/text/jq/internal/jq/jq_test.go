package jq

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/itchyny/gojq"
)

// run gives what a filter makes of a text, without the blanks.
func run(t *testing.T, filter, text string) string {
	t.Helper()
	query, err := gojq.Parse(filter)
	if err != nil {
		t.Fatal(err)
	}
	order := NewOrder()
	code, err := Compile(query, order)
	if err != nil {
		t.Fatal(err)
	}
	value, err := NewDecoder(strings.NewReader(text), order).Decode()
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	w := bufio.NewWriter(&out)
	p := Printer{Order: order, Compact: true}
	for results := code.Run(value); ; {
		result, ok := results.Next()
		if !ok {
			break
		}
		if err, ok := result.(error); ok {
			t.Fatal(err)
		}
		p.Print(w, result)
		w.WriteByte(' ')
	}
	w.Flush()
	return strings.TrimSpace(out.String())
}

func TestOrder(t *testing.T) {
	for filter, want := range map[string]string{
		".":                                `{"z":1,"a":{"y":2,"b":3}}`,
		".[]":                              `1 {"y":2,"b":3}`,
		".a[]":                             `2 3`,
		"[.[] | numbers]":                  `[1]`,
		".a = 5":                           `{"z":1,"a":5}`,
		".new = 1 | .again = 2":            `{"z":1,"a":{"y":2,"b":3},"new":1,"again":2}`,
		"{x: .z, b: .a.b}":                 `{"x":1,"b":3}`,
		"to_entries | map(.key)":           `["z","a"]`,
		".a | with_entries(.key += \"x\")": `{"yx":2,"bx":3}`,
		"[paths]":                          `[["z"],["a"],["a","y"],["a","b"]]`,
		".a[] |= . + 1":                    `{"z":1,"a":{"y":3,"b":4}}`,
		"def f: .[]?; [.a | f]":            `[2,3]`,
	} {
		if got := run(t, filter, `{"z":1,"a":{"y":2,"b":3}}`); got != want {
			t.Errorf("%s: %s, want %s", filter, got, want)
		}
	}
}

// FuzzDecode compares the decoder with that of encoding/json.
func FuzzDecode(f *testing.F) {
	for _, text := range []string{`{"a":[1,2.50,{"b":null}],"a":"x"}`, `[`, `{"a":1,}`, `{1:2}`, `"é\ud83d" 1`, `]`, `{"a"`} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		plain := json.NewDecoder(strings.NewReader(text))
		plain.UseNumber()
		var want any
		wantErr := plain.Decode(&want)
		got, err := NewDecoder(strings.NewReader(text), NewOrder()).Decode()
		if (err == nil) != (wantErr == nil) || (err == io.EOF) != (wantErr == io.EOF) || err == nil && !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %v, %v; want %v, %v", text, got, err, want, wantErr)
		}
	})
}
