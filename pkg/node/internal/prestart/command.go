package prestart

import (
	"cmp"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/corebox-os/corebox/pkg/box/commandline"
)

var word = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?:"(?:\\.|[^"\\])*"|'[^']*'|\\.|\S)+`) })

// split finds the words of a command. It is exact only for those without quotes in their text.
func split(command string) []string {
	words := word().FindAllString(command, -1)
	for i, w := range words {
		words[i] = strings.NewReplacer(`"`, "", "'", "").Replace(w)
	}
	return words
}

// expand leaves the variables that it does not know.
func expand(command string, variables map[string]string) string {
	return os.Expand(command, func(name string) string {
		if value, known := variables[name]; known {
			return value
		}
		return "$" + name
	})
}

// parseCommand returns the verb of a command of box or docker, and the image that it pulls or runs.
func parseCommand(words []string, variables map[string]string) (image Image, verb string) {
	at := slices.IndexFunc(words, commandline.IsClient)
	if at < 0 {
		return Image{}, ""
	}
	global, words := options(words[at+1:])
	if len(words) > 0 && slices.Contains([]string{"container", "image"}, words[0]) {
		words = words[1:]
	}
	if len(words) == 0 {
		return Image{}, ""
	}
	verb = words[0]
	own, operands := options(words[1:])
	otherEngine := cmp.Or(global["-H"], global["--host"], global["-c"], global["--context"], variables["DOCKER_HOST"]) != ""
	allTags := cmp.Or(own["--all-tags"], own["-a"]) != "" && verb == "pull"
	if len(operands) == 0 || otherEngine || allTags || !slices.Contains([]string{"run", "create", "pull"}, verb) {
		return Image{}, verb
	}
	image = Image{Name: operands[0], Platform: cmp.Or(own["--platform"], variables["DOCKER_DEFAULT_PLATFORM"]), Pull: cmp.Or(own["--pull"], "missing")}
	if verb == "pull" {
		image.Pull = "always"
	}
	if home := variables["HOME"]; home != "" {
		image.AuthFile = path.Join(home, ".docker/config.json")
	}
	if dir := cmp.Or(global["--config"], variables["DOCKER_CONFIG"]); dir != "" {
		image.AuthFile = path.Join(dir, "config.json")
	}
	return image, verb
}

// switches are the long options of docker, run, create and pull that take no value.
const switches = "--all-tags --debug --detach --disable-content-trust --help --init --interactive --no-healthcheck --oom-kill-disable --privileged " +
	"--publish-all --quiet --read-only --rm --sig-proxy --tls --tlsverify --tty --use-api-socket"

// options returns the options at the start of words, and what follows them.
func options(words []string) (found map[string]string, rest []string) {
	found = map[string]string{}
	for len(words) > 0 && strings.HasPrefix(words[0], "-") {
		name, value, hasValue := strings.Cut(words[0], "=")
		words = words[1:]
		switch {
		case name == "--":
			return found, words
		case !hasValue && takesNextWord(name) && len(words) > 0:
			value, words = words[0], words[1:]
		}
		found[name] = cmp.Or(value, "true")
	}
	return found, words
}

func takesNextWord(option string) bool {
	if strings.HasPrefix(option, "--") {
		return !slices.Contains(strings.Fields(switches), option)
	}
	return len(strings.TrimLeft(option, "-dDitPq")) == 1 // otherwise -it, or -p80:80
}
