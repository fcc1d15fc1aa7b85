package sops

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"filippo.io/age/armor"
	"go.yaml.in/yaml/v3"
	"gopkg.in/ini.v1"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

const commentPattern = `ENC\[AES256_GCM,[^\]]*,type:comment\]`

// ciphertexts has the groups data, iv and tag.
var ciphertexts = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\AENC\[AES256_GCM,data:([^,]*),iv:([^,]+),tag:([^,]+),type:\w+\]\z`)
})

type format struct {
	mac     string // a pattern that finds it
	dropped string // a pattern for the metadata and the encrypted comments, of which only the groups stay
	read    func(*file) error
	quote   func(string) string
}

func formatOf(text []byte) format {
	if !bytes.Contains(text, []byte("ENC[AES256_GCM,")) {
		return format{}
	}
	return lists.First([]format{
		{`(?s)\A\{.*"mac":\s*"ENC\[.*"version":\s*"[^"]*"\s*\}\s*\}\s*\z`, `(?s)\A(.*),\s*"sops":.*(\})`, (*file).readTree, quoteJSON},
		{`(?m)^sops_mac=ENC\[`, `(?m)^(?:sops_|#` + commentPattern + `).*\n?`, (*file).readDotenv, strings.NewReplacer("\n", `\n`).Replace},
		{`(?ms)^\[sops\].*^mac *= *ENC\[`, `(?ms)^\[sops\].*?(^\[|\z)|^[;#] *` + commentPattern, (*file).readINI, quoteINI},
		{`(?ms)^sops:.*^ +mac: ENC\[`, `(?m)^sops:.*(?:\n(?: .*)?$)*|(?:#|- )` + commentPattern, (*file).readTree, strconv.Quote},
	}, func(f format) bool { return regexp.MustCompile(f.mac).Match(text) })
}

// IsEncrypted reports whether a text is a file of SOPS, whatever its name.
func IsEncrypted(text []byte) bool { return formatOf(text).read != nil }

type file struct {
	format
	name        string
	text        []byte
	values      []value           // in their order
	metadata    map[string]string // by the first key below sops
	wrappedKeys []string          // the data key, for each age recipient
}

// A value has the keys that lead to it, and its text as the MAC takes it.
type value struct {
	path       []string
	text       string
	ciphertext string // as the file has it, or ""
}

func parse(name string, text []byte) (*file, error) {
	f := &file{format: formatOf(text), name: name, text: bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), metadata: map[string]string{}}
	if f.read == nil {
		return nil, errSyntax
	}
	if err := f.read(f); err != nil { // which may quote the file
		return nil, errSyntax
	}
	return f, nil
}

// add takes the keys of the metadata also as flat formats join them, as in age__list_0__map_enc.
func (f *file) add(text string, keys ...string) {
	switch {
	case len(keys) > 1 && keys[0] == "sops":
		first, _, _ := strings.Cut(keys[1], "__")
		f.metadata[first] = text
		if strings.HasPrefix(text, armor.Header) {
			f.wrappedKeys = append(f.wrappedKeys, strings.ReplaceAll(text, `\n`, "\n"))
		}
	case !ciphertexts().MatchString(text):
		f.values = append(f.values, value{path: keys, text: text})
	case !strings.HasSuffix(text, ",type:comment]"): // a comment in a list is an item
		f.values = append(f.values, value{path: keys, ciphertext: text})
	}
}

func (f *file) readDotenv() error {
	for line := range strings.Lines(string(f.text)) {
		name, text, isAssignment := strings.Cut(strings.TrimSuffix(line, "\n"), "=")
		switch {
		case strings.TrimSpace(line) == "", line[0] == '#':
		case !isAssignment:
			return errSyntax
		case strings.HasPrefix(name, "sops_"):
			f.add(text, strings.SplitN(name, "_", 2)...)
		default:
			f.add(strings.ReplaceAll(text, `\n`, "\n"), name)
		}
	}
	return nil
}

func (f *file) readINI() error {
	parsed, err := ini.LoadSources(ini.LoadOptions{AllowNonUniqueSections: true}, f.text)
	if err != nil {
		return err
	}
	for _, section := range parsed.Sections() {
		for _, key := range section.Keys() {
			f.add(key.Value(), section.Name(), key.Name())
		}
	}
	return nil
}

// readTree reads YAML, and so JSON too.
func (f *file) readTree() error {
	for decoder := yaml.NewDecoder(bytes.NewReader(f.text)); ; {
		var document yaml.Node
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		f.addNode(&document, nil)
	}
}

func (f *file) addNode(n *yaml.Node, keys []string) {
	switch {
	case n.Kind == yaml.MappingNode:
		for pair := range slices.Chunk(n.Content, 2) {
			f.addNode(pair[1], append(slices.Clip(keys), pair[0].Value))
		}
	case n.Kind == yaml.SequenceNode, n.Kind == yaml.DocumentNode:
		for _, item := range n.Content {
			f.addNode(item, keys)
		}
	case n.Tag == "!!bool":
		f.add(map[string]string{"true": "True", "false": "False"}[n.Value], keys...)
	case n.Tag == "!!float":
		number, _ := strconv.ParseFloat(n.Value, 64) // or the MAC does not match
		f.add(strconv.FormatFloat(number, 'f', -1, 64), keys...)
	case n.Tag != "!!null":
		f.add(n.Value, keys...)
	}
}

// render puts the text of each value in the place of its ciphertext.
func (f *file) render() []byte {
	isJSON, hasOnlyData := f.text[0] == '{', len(f.values) == 1 && slices.Equal(f.values[0].path, []string{"data"})
	if isJSON && hasOnlyData && path.Ext(f.name) != ".json" { // that is the binary format
		return []byte(f.values[0].text)
	}
	var pairs []string
	for _, v := range f.values {
		plain, literal := f.quote(v.text), strings.NewReplacer("True", "true", "False", "false").Replace(v.text)
		isTime := strings.HasSuffix(v.ciphertext, ",type:time]") && strings.Trim(v.text, "0123456789+-.:TZ") == "" && !isJSON
		if isTime || !strings.HasSuffix(v.ciphertext, ",type:str]") && json.Valid([]byte(literal)) { // the MAC does not cover the type
			plain = literal
		}
		if v.ciphertext != "" {
			pairs = append(pairs, `"`+v.ciphertext+`"`, plain, v.ciphertext, plain)
		}
	}
	text := regexp.MustCompile(f.dropped).ReplaceAllString(string(f.text), "$1$2")
	return []byte(strings.NewReplacer(pairs...).Replace(text))
}

func quoteJSON(text string) string {
	quoted, _ := json.Marshal(text) // a string always encodes
	return string(quoted)
}

// quoteINI follows the library with which SOPS writes INI.
func quoteINI(text string) string {
	switch {
	case strings.ContainsAny(text, "\n`"):
		return `"""` + text + `"""`
	case strings.ContainsAny(text, "#;"):
		return "`" + text + "`"
	case strings.TrimSpace(text) != text:
		return `"` + text + `"`
	}
	return text
}
