package checks

import (
	"regexp"
	"strings"
	"testing"
)

// A struct inherits MarshalJSON from a type that it embeds, so encoding/json would leave out its own fields.
// See docs/adr/0243-one-codec.md.
func TestNoStructWithJSONKeysEmbedsATypeOfTheCodec(t *testing.T) {
	structs := regexp.MustCompile(`(?s)\w+ struct \{\n.*?\n\t*\}`)
	embedded := regexp.MustCompile(`\n\t+\*?((project\.)?(Route|Manifest|Service|Consent|OutlineReply)|(rollout\.)?(Revision|Turn)|state\.Record|catalog\.(Draft|PastRevision))( +//.*)?\n`)
	for _, name := range files(t, ".go") {
		if !within(name, "pkg/app", "pkg/control", "pkg/fleet", "pkg/model", "pkg/noded", "pkg/update", "applets/node", "applets/containers", "applets/internal") {
			continue
		}
		for _, declaration := range structs.FindAllString(read(t, name), -1) {
			if field := embedded.FindString(declaration); field != "" && strings.Contains(declaration, "`json:") {
				t.Errorf("%s: %s embeds %s; give that field a name", name, strings.Fields(declaration)[0], strings.Fields(field)[0])
			}
		}
	}
}
