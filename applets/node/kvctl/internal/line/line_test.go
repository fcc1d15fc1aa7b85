package line

import (
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func TestWords(t *testing.T) {
	for line, want := range map[string]string{
		``:                             `[]`,
		`  `:                           `[]`,
		`put key value`:                `["put" "key" "value"]`,
		"put\tkey  'a b' ":             `["put" "key" "a b"]`,
		`put key "a \"b\" \n"`:         `["put" "key" "a \"b\" \n"]`,
		`put key --lease="5" don't`:    `["put" "key" "--lease=\"5\"" "don't"]`,
		`put "" ''`:                    `["put" "" ""]`,
		`put "key`:                     `cannot parse "key: expected a quoted string`,
		`put 'key`:                     `cannot parse 'key: missing closing '`,
		`get ключ`:                     `["get" "ключ"]`,
		`watch foo -- echo "event: x"`: `["watch" "foo" "--" "echo" "event: x"]`,
	} {
		words, err := Words(line)
		got := fmt.Sprintf("%q", words)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
}

func TestCompare(t *testing.T) {
	for line, want := range map[string]string{
		`mod("key1") > "0"`:     `MOD GREATER 0`,
		`m("key1") = "12"`:      `MOD EQUAL 12`,
		`create("key1") < "5"`:  `CREATE LESS 5`,
		`ver("key1") != "5"`:    `VERSION NOT_EQUAL 5`,
		`val("key1") = "a b"`:   `VALUE EQUAL a b`,
		`lease("key1") = "1f"`:  `LEASE EQUAL 31`,
		`mod("key1") >`:         `malformed comparison: mod("key1") >; got mod("key1") > ""`,
		`mod "key1" > "0"`:      `malformed comparison: mod "key1" > "0"`,
		`mod("key1") >= "0"`:    `malformed comparison: mod("key1") >= "0" (unknown relation >=)`,
		`size("key1") > "0"`:    `malformed comparison: size("key1") > "0" (unknown target size)`,
		`mod("key1") > "never"`: `invalid txn compare request: mod("key1") > "never"`,
	} {
		cmp, err := Compare(line)
		got := ""
		if err != nil {
			got = err.Error()
		} else {
			message := cmp.GetCompare()
			var value any
			switch message.Target {
			case pb.Compare_MOD:
				value = message.GetModRevision()
			case pb.Compare_CREATE:
				value = message.GetCreateRevision()
			case pb.Compare_VERSION:
				value = message.GetVersion()
			case pb.Compare_LEASE:
				value = message.GetLease()
			case pb.Compare_VALUE:
				value = string(message.GetValue())
			}
			got = fmt.Sprint(message.Target, " ", message.Result, " ", value)
		}
		if got != want {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
}

func FuzzLine(f *testing.F) {
	f.Add(`put key "a \"b\""`)
	f.Add(`lease("k") = "1f"`)
	f.Fuzz(func(t *testing.T, text string) {
		Compare(text)
		words, err := Words(text)
		if err != nil {
			return
		}
		for i := range words {
			words[i] = fmt.Sprintf("%q", words[i])
		}
		if again, err := Words(strings.Join(words, " ")); err != nil || len(again) != len(words) {
			t.Errorf("%q was not read back: %q, %v", words, again, err)
		}
	})
}
