package codec

import (
	"crypto/sha256"
	"encoding/json/jsontext"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A stored manifest has its consents and its skipped migrations as marks among the keys of "homes":
//
//	consent OPTION DEFINITION REVISION
//	consent skip=SERVICE/HASH
//
// The revision makes a repeated consent a new document. The hash covers the definitions of all services.
const (
	markPrefix  = "consent "
	markValue   = `{"node":"","machine":""}`
	adoptOption = "adopt=" // + the project
)

// consentKeys has the key of the plain form for each option.
var consentKeys = map[string]string{
	"empty-volumes": "emptyVolumes",
	"replace-files": "replaceFiles",
	"keep-files":    "keepFiles",
	"share-data":    "shareData",
	"split-data":    "splitData",
	"downgrade":     "downgrade",
	"arriving":      "arriving",
}

// Manifest is the format of project.Manifest.
var Manifest = Format{store: storeManifest, load: loadManifest}

func storeManifest(m *object) {
	entries := m.get[[]*object]("services")
	marks, original := marksOf(entries), m.take[[]string]("original")
	applyMarks(entries, original)
	if slices.Equal(marksOf(entries), marks) { // nobody has changed what the original marks say
		marks = original
	}
	applyMarks(entries, nil)
	m.set("services", entries)

	nodes := map[string]jsontext.Value{}
	maps.Copy(nodes, m.take[map[string]jsontext.Value]("homes"))
	for _, mark := range marks {
		nodes[mark] = jsontext.Value(markValue)
	}
	if len(nodes) > 0 {
		m.insert(m.index("services")+1, "homes", nodes)
	}
}

func loadManifest(m *object) {
	var marks []string
	nodes := m.take[map[string]jsontext.Value]("homes")
	for _, key := range slices.Sorted(maps.Keys(nodes)) {
		if strings.HasPrefix(key, markPrefix) {
			marks = append(marks, key)
			delete(nodes, key)
		}
	}
	if len(nodes) > 0 {
		m.set("homes", nodes)
	}
	entries := slices.DeleteFunc(m.get[[]*object]("services"), func(e *object) bool { return e == nil })
	applyMarks(entries, marks)
	m.set("services", entries)
	m.delete("original")
	if !slices.Equal(marksOf(entries), marks) {
		m.set("original", marks)
	}
}

// marksOf returns the sorted marks for entries in their plain form.
func marksOf(entries []*object) (marks []string) {
	for _, e := range entries {
		consent := e.get[object]("consent")
		for _, option := range optionsOf(&consent) {
			marks = append(marks, fmt.Sprintf("%s%s %s %d", markPrefix, option, e.get[string]("part"), consent.get[int]("revision")))
		}
		if e.get[bool]("skipped") {
			marks = append(marks, skipMark(e, entries))
		}
	}
	slices.Sort(marks)
	return slices.Compact(marks)
}

func optionsOf(consent *object) (options []string) {
	for option, key := range consentKeys {
		if consent.get[bool](key) {
			options = append(options, option)
		}
	}
	if name := consent.get[string]("adopt"); name != "" {
		options = append(options, adoptOption+name)
	}
	return options
}

func skipMark(e *object, entries []*object) string {
	sum := sha256.New()
	for _, other := range entries {
		sum.Write([]byte(other.get[string]("part")))
	}
	return fmt.Sprintf("%sskip=%s/%.8x", markPrefix, e.get[string]("name"), sum.Sum(nil))
}

// applyMarks gives the entries only what the marks say.
func applyMarks(entries []*object, marks []string) {
	for _, e := range entries {
		e.delete("consent")
		e.delete("skipped")
		if options, revision := latestOptions(marks, e.get[string]("part")); revision > 0 {
			e.set("consent", consentWith(exactOptions(options), revision))
		}
		maySkip := len(marks) > 0 && e.get[bool]("once")
		if maySkip && slices.Contains(marks, skipMark(e, entries)) {
			e.set("skipped", true)
		}
	}
}

// latestOptions returns those of the last revision that has any for a definition.
func latestOptions(marks []string, definition string) (options []string, latest int) {
	for _, mark := range marks {
		var option, id string
		var revision int
		_, err := fmt.Sscanf(mark, markPrefix+"%s %s %d", &option, &id, &revision)
		if err != nil || id != definition || revision < latest {
			continue
		}
		if revision > latest {
			options, latest = nil, revision
		}
		options = append(options, option)
	}
	return options, latest
}

// consentWith ignores an option of a later release, which then permits nothing.
func consentWith(options []string, revision int) (consent object) {
	consent.set("revision", revision)
	for _, option := range options {
		if key, isKnown := consentKeys[option]; isKnown {
			consent.set(key, true)
		}
		if name, adopts := strings.CutPrefix(option, adoptOption); adopts {
			consent.set("adopt", name)
		}
	}
	return consent
}
