package render

import (
	"strings"
	"testing"
)

func TestLint(t *testing.T) {
	for text, want := range map[string]string{
		"\n" + `{{range service "none"}}{{.Adress}}{{end}}`:                    "t:2:26: there is no field Adress: use one of Address, Addresses,",
		`{{range $i, $s := service "none"}}{{if $i}}{{$s.Name}}{{end}}{{end}}`: "no field Name",
		`{{range services}}{{range service .Name}}{{.Port}}{{end}}{{end}}`:     "the value is a string",
		`{{range services}}{{service . "passing"}}{{end}}`:                     "service takes 1 argument(s), not 2",
		`{{$all := nodes}}{{with $all}}{{range .}}{{.Node}}{{end}}{{end}}`:     "use one of Address, Labels, Name",
		`{{range ls "/none"}}{{else}}{{.Key}}{{end}}`:                          "the value has no fields",
		`{{(secret "db").Data.password}}`:                                      "no field Data",

		`{{range nodes}}{{.Labels.Zone}}{{.Address.Is4}}{{with .Labels}}{{.zone}}{{end}}{{end}}`: "",
		`{{$x := self}}{{range service "web"}}{{$x = .}}{{end}}{{$x.Port}}`:                      "",
		`{{(index (service "web") 0).Endpoint.Port}}{{range 3}}{{.}}{{end}}`:                     "",
	} {
		mistakes := Lint("t", text)
		if len(mistakes) != min(len(want), 1) || !strings.Contains(strings.Join(mistakes, ""), want) {
			t.Errorf("%s: got %q, want %q", text, mistakes, want)
		}
	}
}

func TestLintAcceptsWhatRenders(t *testing.T) {
	for text, want := range examples() {
		mistakes := Lint("t", text)
		if len(mistakes) > 0 && !strings.HasPrefix(want, "error: ") {
			t.Errorf("%s: %q", text, mistakes)
		}
	}
}
