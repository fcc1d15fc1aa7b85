package record

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
)

func TestRecords(t *testing.T) {
	records := []Record{{[]byte("/web/port"), []byte("8080")}, {[]byte("a"), nil}, {[]byte("<&\x00\n"), []byte(`"quoted"`)}, {[]byte("logo"), []byte{0x89, 'P'}}, {[]byte{0xff}, []byte("x")}}
	var file bytes.Buffer
	for _, r := range records {
		if err := Write(&file, r); err != nil {
			t.Fatal(err)
		}
	}
	const want = `{"key":"/web/port","value":"8080"}
{"key":"a","value":""}
{"key":"<&\u0000\n","value":"\"quoted\""}
{"key":"bG9nbw==","value":"iVA=","base64":true}
{"key":"/w==","value":"eA==","base64":true}
`
	if file.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", &file, want)
	}
	reader := NewReader(&file)
	for i, want := range records {
		if got, err := reader.Next(); err != nil || !bytes.Equal(got.Key, want.Key) || !bytes.Equal(got.Value, want.Value) {
			t.Errorf("record %d: %q, %v", i, got, err)
		}
	}
	if _, err := reader.Next(); !errors.Is(err, io.EOF) {
		t.Errorf("behind the last record: %v", err)
	}
}

func TestWrongRecords(t *testing.T) {
	for text, want := range map[string]string{
		`{"key":"a"}`:                                   "cannot read record 1: it has no value",
		`{"key":"a","value":null}`:                      "cannot read record 1: it has no value",
		`{"key":"a","value":"1","Value":"2"}`:           `cannot read record 1: it has "Value" twice`,
		"{\"key\":\"a\",\"value\":\"K\xf6ln\"}":         "cannot read record 1: it is not valid UTF-8",
		`{"key":"\udc00","value":""}`:                   "cannot read record 1: it is not valid UTF-8",
		`{"key":"a","value":"\ud83d"}`:                  "cannot read record 1: it is not valid UTF-8",
		`{"key":"\\ud83d","value":"\ud83d\ude00"} null`: "cannot read record 2: it has no value",
		"\ufeff" + `{"key":"a","value":""} {}`:          "cannot read record 2: it has no value",
		`{"key":"a","value":"b"} {"value":"b"}`:         "cannot read record 2: it has no key",
		`{"key":"a","value":1}`:                         "cannot read record 1: ",
		`{"key":"a","val":"b"}`:                         `cannot read record 1: json: unknown field "val"`,
		`{"key":"%","value":"","base64":true}`:          "cannot read record 1: illegal base64 data",
		`{"key":"a","value":"b"}{"key":"a","value"`:     "cannot read record 2: unexpected EOF",
	} {
		reader := NewReader(strings.NewReader(text))
		_, err := reader.Next()
		if err == nil {
			_, err = reader.Next()
		}
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}

func FuzzReader(f *testing.F) {
	f.Add(`{"key":"/web/port","value":"8080"}`)
	f.Add(`{"key":"/w==","value":"eA==","base64":true}`)
	f.Fuzz(func(t *testing.T, text string) {
		r, err := NewReader(strings.NewReader(text)).Next()
		if err != nil {
			return
		}
		var file bytes.Buffer
		if err := Write(&file, r); err != nil {
			t.Fatal(err)
		}
		if again, err := NewReader(&file).Next(); err != nil || !bytes.Equal(again.Key, r.Key) || !bytes.Equal(again.Value, r.Value) {
			t.Errorf("%q became %q, %v", r, again, err)
		}
	})
}
