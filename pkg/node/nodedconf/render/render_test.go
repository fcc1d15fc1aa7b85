package render

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/service"
)

type fixed struct{}

func (fixed) Instances(name string) ([]service.Instance, error) {
	return slices.DeleteFunc([]service.Instance{
		{Service: "db", Node: "n1", Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.1")}, Port: 5432},
		{Service: "web", Node: "n1", Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.1")}, Port: 80},
		{Service: "web", Node: "n2", Addresses: []netip.Addr{netip.MustParseAddr("fd00::2")}, Port: 81},
	}, func(i service.Instance) bool { return name != "" && i.Service != name }), nil
}

func (fixed) Nodes() ([]Node, error) {
	return []Node{{Name: "n1", Address: netip.MustParseAddr("10.0.0.1"), Labels: map[string]string{"role": "web"}}}, nil
}

func (fixed) Keys(key string, prefix bool) ([]Pair, error) {
	return slices.DeleteFunc([]Pair{{"/app/a", "1"}, {"/app/sub/b", " x,y\n"}, {"/apple", `{{key "/app/a"}}"`},
		{layout.FormatKey, "1"}, {layout.Groups + "documents/web/0", "secret"}, {layout.CAKeys, "secret"}},
		func(p Pair) bool { return p.Key != key && (!prefix || !strings.HasPrefix(p.Key, key)) }), nil
}

func examples() map[string]string {
	return map[string]string{
		``:            ``,
		"\ufeffplain": "plain",
		`{{range service "web"}}{{.Node}}={{.Endpoint}} {{end}}`:      "n1=10.0.0.1:80 n2=[fd00::2]:81 ",
		`{{range service "none"}}x{{else}}empty{{end}}`:               "empty",
		`{{range services}}{{.}}:{{len (service .)}} {{end}}`:         "db:1 web:2 ",
		`{{range nodes}}{{.Address}} {{index .Labels "role"}}{{end}}`: "10.0.0.1 web",
		`{{self}} {{key "/app/a"}} {{keyOrDefault "/no" "2"}}`:        "n1 1 2",
		`{{range ls "/app"}}{{.Key}}={{.Value}}{{end}}`:               "a=1",
		`{{range tree "/app/"}}{{.Key}} {{end}}`:                      "a sub/b ",
		`{{key "/app/sub/b" | trim | split "," | toJSON}}`:            `["x","y"]`,
		`{{key "/apple"}}`:                                      `{{key "/app/a"}}"`,
		`{{key "/apple" | toJSON}}`:                             `"{{key \"/app/a\"}}\""`,
		`{{service "none" | toJSON}}`:                           `[]`,
		`{{printf "%-4s|%03d%%1234" "a" 7}}`:                    "a   |007%1234",
		`{{key "/no"}}`:                                         `error: the key "/no" does not exist`,
		`{{tree ""}}`:                                           "error: the key is empty",
		`{{service "a/b"}}`:                                     "error: invalid service name",
		`{{.Missing}}`:                                          "error: can't evaluate field Missing",
		"\n{{range}}":                                           "error: t:2: missing value",
		`{{range 99999}}{{range 99999}}{{end}}{{end}}`:          "error: more than 1000000 steps",
		`{{range 9999999999}}{{continue}}{{end}}`:               "error: more than 1000000 steps",
		`{{range 9999}}{{printf "%999d" 1}}{{end}}`:             "error: larger than 4 MiB",
		`{{$x := "a"}}{{range 99}}{{$x = print $x $x}}{{end}}`:  "error: more than 32 MiB",
		`{{$x := "a"}}{{range 99}}{{$x = toJSON $x}}{{end}}`:    "error: more than 32 MiB",
		`{{printf "%1000000d" 1}}`:                              "error: widths",
		`{{printf "%[1]s%[1]s" "a"}}`:                           "error: argument indexes",
		`{{define "a"}}{{template "a"}}{{end}}{{template "a"}}`: "error: template and block are not supported",
		`{{if 1}}{{else}}{{block "a" .}}{{end}}{{end}}`:         "error: template and block are not supported",
		strings.Repeat("a", MaxSource+1):                        "error: larger than 64 KiB",
	}
}

func TestExpand(t *testing.T) {
	for text, want := range examples() {
		got, err := Expand("t", text, "n1", fixed{})
		if part, fails := strings.CutPrefix(want, "error: "); fails && (err == nil || !strings.Contains(err.Error(), part)) || !fails && (err != nil || string(got) != want) {
			t.Errorf("%.80s: got %.80q, %v; want %q", text, got, err, want)
		}
	}
}

func TestTemplatesCannotReadGroupsOrSecrets(t *testing.T) {
	got, err := Expand("t", `{{range tree "/"}}{{.Key}} {{end}}`, "n1", fixed{})
	if want := "app/a app/sub/b apple corebox/cluster/format "; err != nil || string(got) != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
	for _, text := range []string{
		`{{key "/corebox/cluster/groups/documents/web/0"}}`, `{{keyOrDefault "/corebox/cluster/secrets/ca" ""}}`, `{{tree "/corebox/cluster/groups"}}`,
	} {
		if got, err := Expand("t", text, "n1", fixed{}); err == nil || !strings.Contains(err.Error(), "a template cannot read") {
			t.Errorf("%s: got %q, %v", text, got, err)
		}
	}
}

func FuzzExpand(f *testing.F) {
	for text, want := range examples() {
		if !strings.Contains(want, "MiB") && !strings.Contains(want, "steps") && len(text) < 100 {
			f.Add(text)
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		Lint("t", text)
		got, err := Expand("t", text, "n1", fixed{})
		if len(got) > MaxOutput || err != nil && got != nil || err == nil && Check("t", text) != nil {
			t.Errorf("%d bytes, %v", len(got), err)
		}
	})
}
