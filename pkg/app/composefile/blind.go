package composefile

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A check without a cluster cannot read the secrets that a project takes variables from. It gives each such variable a
// stand-in, and lists it. A fault counts only if it is the same with other stand-ins.

// standIns are valid as a port, a tag and a number.
var standIns = [2]string{"1024", "2048"}

func (r *reader) isBlind() bool { return r.request.Checkout != nil && r.request.Checkout.IsBlind }

func (r *reader) noteUnknown(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unknown = lists.AppendNew(r.unknown, fmt.Sprintf(format, args...))
}

func (r *reader) noteUnknownVariable(variable, secret string) {
	r.noteUnknown("the variable %s is not set, so the cluster needs it in the secret %s", variable, secret)
}

// addStandIns sets the variables that some files use without a default.
func (r *reader) addStandIns(files []*source, variables types.Mapping) {
	if !r.isBlind() {
		return
	}
	reference := regexp.MustCompile(`\$\$|\$\{(\w+)(:?[-+])?|\$(\w+)`)
	for _, file := range files {
		for _, e := range file.entries {
			text := e.value.Value
			if e.key == "environment" && len(e.parent) == 2 && (e.parent[0] == "secrets" || e.parent[0] == "configs") {
				text = "$" + text // it is the name of a variable
			}
			for _, match := range reference.FindAllStringSubmatch(text, -1) {
				name, hasDefault := match[1]+match[3], match[2] != ""
				if _, isSet := variables[name]; isSet || hasDefault || name == "" || isPublic(name) {
					continue
				}
				variables[name] = r.standIn
				if beginsMount(e, match[0]) {
					variables[name] = "/" + r.standIn
				}
				r.noteUnknownVariable(name, r.projectSecret())
			}
		}
	}
}

func beginsMount(e entry, reference string) bool {
	isMount := len(e.parent) > 0 && e.parent[len(e.parent)-1] == "volumes"
	return isMount && strings.HasPrefix(e.value.Value, reference)
}

// dependsOnStandIns reports whether a failure may be gone once the variables have their values.
// again reads the project with other stand-ins.
func (r *reader) dependsOnStandIns(failure error, again func() error) bool {
	if len(r.unknown) == 0 {
		return false
	}
	other := again()
	return other == nil || other.Error() != failure.Error()
}
