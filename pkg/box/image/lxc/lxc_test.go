package lxc

import (
	"strings"
	"testing"
)

func TestRender(t *testing.T) {
	c := Container{Name: "web", Config: map[string]string{"user.data": "given", "user.empty": ""}}
	for template, want := range map[string]string{
		"{{ container.name }}\n":                   "web\n",
		"127.0.1.1\t{{instance.name}} { % } {{ }}": "!a value is missing",
		`{{ config_get("user.data", "x") }} {{ config_get("user.none", properties.default) }}{{ config_get('user.empty', "x") }}`:              "given other",
		`{% if config_get("user.none", "") == "" %}a{% if instance.type == "virtual-machine" %}b{% else %}c{% endif %}{% else %}d{% endif %}.`: "ac.",
		`{% if trigger == "start" %}1{% elif trigger != "copy" and not properties.none %}2{% endif %}`:                                         "2",
		"a {#- not\nshown -#} b": "ab",
		`{{ properties.none|default:"d" }}{% if properties.none or container.name %}!{% endif %}`: "d!",
		"{% for x in y %}":             "!the tag \"for\" is not supported",
		"\n{% if a %}":                 "!line 2: the if has no endif",
		"{% endif %}":                  "!without an if",
		"{% if a %}{%else%}{%else%}":   "!after else",
		"{{ a":                         "!}} is missing",
		"{{ a|upper }}":                "!the only supported filter",
		"{{ a b }}":                    `!cannot use "b"`,
		"{{ 'a }}":                     "!unterminated",
		strings.Repeat("{%if a%}", 99): "!nested ifs",
	} {
		got, err := (&Template{Text: template, Properties: map[string]string{"default": "other"}}).Render("/etc/x", "create", c)
		if refusal, ok := strings.CutPrefix(want, "!"); ok && want != "!" {
			if err == nil || !strings.Contains(err.Error(), refusal) {
				t.Errorf("%q: %q, %v; want the error %q", template, got, err, refusal)
			}
		} else if err != nil || got != want {
			t.Errorf("%q: %q, %v; want %q", template, got, err, want)
		}
	}
}

func FuzzRender(f *testing.F) {
	f.Add(`{% if not config_get("a", 'b')|default:x.y == "c" or d %}{{- e -}}{% elif f %}{# g #}{% else %}{% endif %}`)
	f.Fuzz(func(t *testing.T, template string) {
		(&Template{Text: template}).Render("/", "create", Container{})
	})
}

const metadata = `architecture: x86_64
creation_date: 1700000000
properties: {os: Debian, release: bookworm, variant: default, serial: "1"}
templates:
  /etc/hostname: {when: [create, copy], template: hostname.tpl}
`

func TestParse(t *testing.T) {
	m, err := Parse(metadata, map[string]string{"hostname.tpl": "{{ container.name }}"})
	if err != nil {
		t.Fatal(err)
	}
	if m.Name() != "localhost/debian:bookworm" || m.GOARCH() != "amd64" || m.Time().Year() != 2023 {
		t.Errorf("%+v: %s, %s, %v", m, m.Name(), m.GOARCH(), m.Time())
	}
	label, err := m.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if back, err := Decode(label); err != nil || back["/etc/hostname"].Text != "{{ container.name }}" || back["/etc/hostname"].When[1] != "copy" {
		t.Errorf("%s comes back as %v, %v", label, back, err)
	}
	for _, broken := range []string{"a: [", strings.ReplaceAll(metadata, "/etc/hostname", "hostname"), strings.ReplaceAll(metadata, "hostname.tpl", "../x")} {
		if _, err := Parse(broken, map[string]string{"hostname.tpl": ""}); err == nil {
			t.Errorf("taken: %s", broken)
		}
	}
}

// FuzzParse reads metadata. What is taken can be kept with an image, and read from there.
func FuzzParse(f *testing.F) {
	f.Add("architecture: x86_64\nproperties: {os: a}\ntemplates: {/etc/hostname: {when: [create], template: t}}")
	f.Add("architecture: x86_64\ntemplates: {/a: }")
	f.Fuzz(func(t *testing.T, text string) {
		m, err := Parse(text, map[string]string{"t": "{{ container.name }}"})
		if err != nil {
			return
		}
		if label, err := m.Encode(); err == nil {
			if _, err := Decode(label); err != nil {
				t.Errorf("%s: %v", m.Name(), err)
			}
		}
	})
}
