package project

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/privateport"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A generator writes the JSON of services as a later release might.
type generator struct{ *rand.Rand }

// unknown returns a value that would change if it were decoded and encoded again.
func (g generator) unknown() string {
	numbers := strings.Fields("1.0 1e3 1E+3 -0 0.10 12345678901234567890123 9007199254740993 1e400")
	number := func() string { return numbers[g.IntN(len(numbers))] }
	return g.mapping(`"b":`+number(), `"a":[`+number()+`,null]`, `"\u0063":"\u00e9\/"`)
}

func (g generator) mapping(members ...string) string {
	g.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	return "{" + strings.Join(members, ",") + "}"
}

// definition returns the members of a definition, sorted. Each "later" has the given value.
func (g generator) definition(later string) []string {
	extended := func(members ...string) string { return g.mapping(append(members, `"later":`+later)...) }
	members := []string{
		`"command":["serve"]`, `"image":"web:1"`, `"tmpfs":["/cache:size=1"]`,
		`"configs":[` + extended(`"target":"/conf"`) + `,{"target":"/init"}]`,
		`"deploy":` + extended(`"replicas":2`),
		`"ports":[` + extended(`"host_ip":"`+privateport.Address().String()+`"`, `"target":80`, `"published":"80"`, `"protocol":"tcp"`) + `]`,
		`"pre_start":[` + extended(`"image":"hook"`) + `,{}]`,
		`"volumes":[` + extended(`"type":"bind"`, `"source":"/srv"`, `"target":"/data"`, `"read_only":false`) + `,{"type":"image","source":"tools","target":"/bin"}]`,
		`"x-corebox-owners":{"a":{"uid":1,"gid":0,"perm":0}}`,
	}
	for i := range 1 + g.IntN(5) {
		members = append(members, fmt.Sprintf(`"%c%d":%s`, 'a'+g.IntN(26), i, g.unknown()))
	}
	slices.Sort(members)
	return members
}

func storedWith(definition, later string) string {
	return `{"name":"web","definition":` + definition + `,"resources":{"volumes":{"data":{"name":"d","later":` + later + `}}},` +
		`"images":[{"name":"web:1","pinned":"web:1"}],"claims":["` + PrivateClaim(80, "tcp") + `"]}`
}

func parse(t *testing.T, text string) Service {
	t.Helper()
	s, err := ParseService(Pack([]byte(text)))
	require.NoError(t, err)
	return s
}

// storedKeys returns the bytes that would be stored for each key of a service's Definition, and for each of its volumes.
func storedKeys(t *testing.T, s Service) map[string]string {
	t.Helper()
	var stored struct {
		Definition map[string]json.RawMessage
		Resources  struct{ Volumes map[string]json.RawMessage }
	}
	require.NoError(t, json.Unmarshal(encode(s), &stored))
	keys := map[string]string{}
	for key, value := range stored.Definition {
		keys[key] = string(value)
	}
	for key, value := range stored.Resources.Volumes {
		keys["volume:"+key] = string(value)
	}
	return keys
}

type edit struct {
	changes, removes string // keys of storedKeys
	apply            func(Service) Service
}

func edits(t *testing.T) map[string]edit {
	other := parse(t, `{"definition":{"image":"web:2","entrypoint":["sh"]},"images":[{"name":"web:2"}]}`)
	detour := privateport.Detour{From: 80, To: 81, Protocol: "tcp"}
	readOnly := func(s Service) []VolumeEntry {
		entries := s.VolumeEntries()
		entries[0].ReadOnly = true
		return entries
	}
	pin := func(s Service) Service {
		s, err := s.WithOtherImages(func(name string) (string, error) { return name + "@digest", nil })
		require.NoError(t, err)
		return s
	}
	isInit := func(target string) bool { return target == "/init" }
	return map[string]edit{
		"Isolated":          {"labels network_mode volumes", "deploy ports volume:data", func(s Service) Service { return s.Isolated(readOnly(s), nil) }},
		"Stop":              {"deploy scale x-corebox-stopped", "", Service.Stop},
		"Stop and Start":    {"", "", func(s Service) Service { return s.Stop().Start() }},
		"WithCommandOf":     {"entrypoint", "command", func(s Service) Service { return s.WithCommandOf(other) }},
		"WithDefaultOrder":  {"deploy", "", func(s Service) Service { return s.WithDefaultOrder(StartFirst) }},
		"WithDetour":        {"labels ports", "", func(s Service) Service { return s.WithDetour(detour, "web") }},
		"WithImage":         {"image", "", func(s Service) Service { return s.WithImage(Image{Pinned: "web:2"}) }},
		"WithImageOf":       {"image", "", func(s Service) Service { return s.WithImageOf(other) }},
		"WithMount":         {"tmpfs volumes", "", func(s Service) Service { return s.WithMount(VolumeEntry{Type: "volume", Target: "/cache"}) }},
		"WithOtherImages":   {"pre_start volumes", "", pin},
		"WithScale":         {"deploy scale", "", func(s Service) Service { return s.WithScale(3) }},
		"WithVolume":        {"volume:more", "", func(s Service) Service { return s.WithVolume("more", Resource{}).WithVolume("data", Resource{}) }},
		"WithVolumeEntries": {"volumes", "", func(s Service) Service { return s.WithVolumeEntries(readOnly(s)) }},
		"WithoutChecks":     {"healthcheck", "", Service.WithoutChecks},
		"WithoutConfigsAt":  {"configs", "", func(s Service) Service { return s.WithoutConfigsAt(isInit) }},
	}
}

func TestOnlyTheEditedKeysOfAServiceChange(t *testing.T) {
	g, edits := generator{rand.New(rand.NewPCG(need.Seed(t), 0))}, edits(t)
	for range 50 {
		later := g.unknown()
		members := g.definition(later)
		stored := storedWith("{"+strings.Join(members, ",")+"}", later)
		s := parse(t, storedWith(g.mapping(members...), later))
		require.Equal(t, stored, string(encode(s)))
		require.Equal(t, parse(t, stored).Summary(), s.Summary())
		require.Equal(t, s.Summary(), parse(t, string(encode(s.Outlined()))).Summary())

		for name, e := range edits {
			before, after := storedKeys(t, s), storedKeys(t, e.apply(s))
			require.Equal(t, stored, string(encode(s)), "%s has changed its receiver", name)
			for key := range strings.FieldsSeq(e.changes) {
				require.Contains(t, after, key, name)
				require.NotEqual(t, before[key], after[key], "%s: %s", name, key)
				if strings.Contains(before[key], `"later"`) {
					require.Contains(t, after[key], `"later":`+later, "%s: %s", name, key)
				}
				before[key] = after[key]
			}
			maps.DeleteFunc(before, func(key, _ string) bool { return hasWord(e.removes, key) })
			require.Equal(t, before, after, name)
		}
	}
}

// Nodes compare digests that different releases have computed.
func TestTheDigestOfAServiceNeverChanges(t *testing.T) {
	s := parse(t, storedWith(`{"later":{"b":1.0,"a":"<"},"deploy":{"replicas":2,"later":1e3},"image":"web:1"}`, "-0"))
	require.Equal(t, "4c7722e08c32f01be50ea1aaa97569c6", s.Summary().Digest)
}

func TestOnlyImagesAreReplaced(t *testing.T) {
	s := parse(t, `{"definition":{"pre_start":[{},{"image":"hook"}],"volumes":[{"type":"bind","source":"/srv"},{"type":"image","source":"tools"}]}}`)
	pinned, err := s.WithOtherImages(func(name string) (string, error) { return name + "@digest", nil })
	require.NoError(t, err)
	require.JSONEq(t, `{"pre_start":[{},{"image":"hook@digest"}],"volumes":[{"type":"bind","source":"/srv"},{"type":"image","source":"tools@digest"}]}`, string(encode(pinned.Definition)))
	_, err = s.WithOtherImages(func(string) (string, error) { return "", errors.ErrUnsupported })
	require.ErrorIs(t, err, errors.ErrUnsupported)
	bare, err := Service{}.WithOtherImages(nil)
	require.NoError(t, err)
	require.Zero(t, bare)
}
