package render

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

type oneSecret struct{ fixed }

func (oneSecret) Secret(name string) (string, error) {
	if name != "db" {
		return "", errors.New("it is missing")
	}
	return "hunter2>: hunter2", nil
}

func TestNoErrorQuotesASecret(t *testing.T) {
	for text, want := range map[string]string{
		`{{secret "no"}}`:                    `cannot read the secret "no": it is missing`,
		`{{secret "db"}}{{secret "no"}}`:     `cannot read the secret "no": it is missing`,
		`{{key "/no"}}{{secret "db"}}`:       `the key "/no" does not exist`,
		`{{key (secret "db")}}`:              `t:1:2: executing "t" at <key (secret "db")>: the reason is hidden`,
		`{{secret "db" | secret}}`:           "hidden",
		`{{secret "db" | service}}`:          "hidden",
		`{{range secret "db"}}{{end}}`:       "hidden",
		`{{index nodes (secret "db")}}`:      "hidden",
		`{{$s := secret "db"}}{{call $s}}`:   "hidden",
		`{{secret "db" | urlquery | key}}`:   "hidden",
		`{{eq (secret "db" | split ":") 1}}`: "hidden",
	} {
		_, err := Expand("t", text, "n1", oneSecret{})
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestSecretOrPlaceholder(t *testing.T) {
	for source, want := range map[Source]string{oneSecret{}: "hunter2>: hunter2", fixed{}: "[secret db]"} {
		if got, err := Expand("t", `{{secret "db"}}`, "n1", source); string(got) != want {
			t.Errorf("%T: %q, %v", source, got, err)
		}
	}
}
